import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";

/** What the system suites need beside npm packages: a file that proves each Debian package is there. */
const needed: Readonly<Record<string, string>> = {
  "libvirt-daemon-system": "/usr/sbin/libvirtd",
  "libvirt-daemon-driver-lxc": "/usr/lib/libvirt/libvirt_lxc",
  "libvirt-clients": "/usr/bin/virsh",
  "qemu-system-x86": "/usr/bin/qemu-system-x86_64",
  "qemu-utils": "/usr/bin/qemu-img",
  "dnsmasq-base": "/usr/sbin/dnsmasq",
  iptables: "/usr/sbin/iptables",
  iproute2: "/usr/sbin/ip",
  nftables: "/usr/sbin/nft",
  tini: "/usr/bin/tini",
  cfengine3: "/usr/bin/cf-promises",
  ovmf: "/usr/share/OVMF",
  "swtpm-tools": "/usr/bin/swtpm_setup",
  "golang-go": "/usr/bin/go",
  "golang-github-vmware-govmomi-dev": "/usr/share/gocode/src/github.com/vmware/govmomi/simulator",
  ...(process.env.BERTH_VM === "yes" && {
    mmdebstrap: "/usr/bin/mmdebstrap",
    e2fsprogs: "/usr/sbin/mkfs.ext4",
    gcc: "/usr/bin/gcc",
    socat: "/usr/bin/socat",
  }),
  ...(process.env.BERTH_PLACEMENT === "yes" && { gcc: "/usr/bin/gcc" }),
  ...(process.env.BERTH_MONITORING === "yes" && { chromium: "/usr/bin/chromium" }),
  ...(process.env.BERTH_ANSIBLE === "yes" && {
    "ansible-core": "/usr/bin/ansible-playbook",
    "python3-apt": "/usr/lib/python3/dist-packages/apt/__init__.py",
  }),
};

/** Installs what is missing when that is possible here; otherwise fails at once with the command to run. */
export default function setup(): void {
  const missing = Object.entries(needed).flatMap(([name, proof]) => (existsSync(proof) ? [] : [name]));
  if (missing.length === 0) return;
  const install = `apt-get update && apt-get install -y --no-install-recommends ${missing.join(" ")}`;
  if (process.getuid?.() !== 0 || !existsSync("/usr/bin/apt-get")) {
    throw new Error(`The system tests need Debian packages that are not installed. Run as root: ${install}`);
  }
  process.stderr.write(`installing ${missing.join(" ")}\n`);
  const run = spawnSync("/bin/sh", ["-c", install], {
    stdio: ["ignore", "ignore", "inherit"],
    env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
  });
  if (run.status !== 0) throw new Error(`Installing failed with status ${run.status}. Run as root: ${install}`);
}
