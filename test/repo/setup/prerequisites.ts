/** Probing for a prerequisite changes nothing; only `npm run test:setup` (install.ts) installs one. */
import "./temporary-directory.ts";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { buildOva, ovaFiles } from "../../manual/vmware/ova.ts";
import { findPromtool, unpackPromtool } from "../../platform/deploy/prometheus/promtool.ts";
import { buildWatchdogImage, watchdogImage } from "../../platform/watchdog/image.ts";
import { labPackages, unpackLabPackages } from "../../storage/lab/packages.ts";
import { buildRootWith, rootWith } from "../../support/debian13/root.ts";
import { faketimeLibrary } from "../../support/faketime.ts";
import {
  downloadFirewallPackages,
  downloadSitePackages,
  firewallPackages,
  sitePackages,
} from "../../support/host-packages.ts";
import { agentGuestFiles, buildAgentGuest } from "../../support/linux-guest/agent-guest.ts";
import { buildCloudImage, cloudImage } from "../../support/linux-guest/cloud-image.ts";
import { buildLinuxGuestImage, linuxGuestImage } from "../../support/linux-guest/guest.ts";
import { installMoto, motoProblem, motoServer } from "../../support/moto.ts";
import {
  buildReleasedPackage,
  installReleasedCheckout,
  latestCheckout,
  outdatedCheckout,
  packageOf,
  releasedCommitProblem,
  releases,
} from "../../support/released-checkout.ts";
import { systemdHostProblem } from "../../support/systemd-host.ts";

/** Debian packages, each with a file that shows that it is installed. */
type Packages = Readonly<Record<string, string>>;

export interface Prerequisite {
  /** Returns why the prerequisite is unavailable to this user or machine, regardless of what is installed. */
  readonly obstacle?: () => string | undefined;
  readonly packages?: Packages;
  /** Additional packages, keyed by the Debian release that needs them. */
  readonly packagesOn?: Readonly<Record<string, Packages>>;
  /** A file that is downloaded or built rather than installed as a package. */
  readonly download?: { readonly path: () => string; readonly fetch: () => void };
}

const releasedPackage = (commit: string): Prerequisite => ({
  obstacle: releasedCommitProblem,
  download: { path: () => packageOf(commit), fetch: () => buildReleasedPackage(commit) },
});

const table = {
  ansible: {
    packages: {
      "ansible-core": "/usr/bin/ansible-playbook",
      "python3-apt": "/usr/lib/python3/dist-packages/apt/__init__.py",
    },
  },
  borg: {
    packages: {
      borgbackup: "/usr/bin/borg",
      "libnbd-bin": "/usr/bin/nbdcopy",
      openssl: "/usr/bin/openssl",
    },
  },
  ceph: {
    packages: {
      "ceph-common": "/usr/bin/rbd",
      "ceph-mon": "/usr/bin/ceph-mon",
      "ceph-osd": "/usr/bin/ceph-osd",
      "qemu-block-extra": "/usr/share/doc/qemu-block-extra",
    },
  },
  cfengine: { packages: { cfengine3: "/usr/bin/cf-promises" } },
  chromium: { packages: { chromium: "/usr/bin/chromium" } },
  "cloud-image": {
    packages: {
      mmdebstrap: "/usr/bin/mmdebstrap",
      mtools: "/usr/bin/mformat",
      fdisk: "/usr/sbin/sfdisk",
      e2fsprogs: "/usr/sbin/mkfs.ext4",
      gcc: "/usr/bin/gcc",
      "libc6-dev": "/usr/include/elf.h",
      "openssh-client": "/usr/bin/ssh",
      xorriso: "/usr/bin/xorriso",
    },
    download: { path: cloudImage, fetch: buildCloudImage },
  },
  debian13: {
    obstacle: () => (debianRelease() === undefined ? "needs Debian and its mirror" : namespaceProblem()),
    packages: { mmdebstrap: "/usr/bin/mmdebstrap" },
    download: { path: debian13Root, fetch: (): void => buildRootWith(debian13Packages()) },
  },
  docker: {
    obstacle: namespaceProblem,
    packages: {
      "docker.io": "/usr/sbin/dockerd",
      "docker-compose": "/usr/bin/docker-compose",
      mmdebstrap: "/usr/bin/mmdebstrap",
      iproute2: "/usr/sbin/ip",
      tini: "/usr/bin/tini",
    },
    packagesOn: { 13: { "docker-cli": "/usr/bin/docker" } },
  },
  dpkg: { packages: { dpkg: "/usr/bin/dpkg-deb" } },
  emacs: {
    packages: { "emacs-nox": "/usr/bin/emacs" },
    packagesOn: { 12: { "elpa-eglot": "/usr/share/doc/elpa-eglot" } },
  },
  faketime: { packages: { libfaketime: faketimeLibrary } },
  "fence-agents": {
    packages: {
      "fence-agents": "/usr/sbin/fence_ipmilan",
      ipmitool: "/usr/bin/ipmitool",
      openipmi: "/usr/bin/ipmi_sim",
      openssl: "/usr/bin/openssl",
    },
  },
  firewalls: {
    packages: {
      "python3-dbus": "/usr/lib/python3/dist-packages/dbus",
      "python3-gi": "/usr/lib/python3/dist-packages/gi",
      dbus: "/usr/bin/dbus-daemon",
    },
    download: { path: () => firewallPackages, fetch: downloadFirewallPackages },
  },
  "life-packages": {
    packages: {
      "cockpit-ws": "/usr/lib/cockpit/cockpit-ws",
      "cockpit-system": "/usr/share/cockpit/shell",
      dbus: "/usr/bin/dbus-daemon",
      "ipxe-qemu": "/usr/lib/ipxe/qemu",
      openssl: "/usr/bin/openssl",
      sudo: "/usr/bin/sudo",
    },
  },
  "site-packages": {
    packages: { dbus: "/usr/bin/dbus-daemon" },
    download: { path: () => sitePackages, fetch: downloadSitePackages },
  },
  "outdated-release": {
    obstacle: releasedCommitProblem,
    download: { path: () => outdatedCheckout, fetch: () => void installReleasedCheckout(releases.outdated) },
  },
  "latest-release": {
    obstacle: releasedCommitProblem,
    download: { path: () => latestCheckout, fetch: () => void installReleasedCheckout(releases.latest) },
  },
  "outdated-package": releasedPackage(releases.outdated),
  "latest-package": releasedPackage(releases.latest),
  fuse: {
    obstacle: () => (existsSync("/dev/fuse") ? undefined : "there is no /dev/fuse"),
    packages: { bindfs: "/usr/bin/bindfs" },
  },
  guestfish: {
    packages: {
      guestfish: "/usr/bin/guestfish",
      "libguestfs-xfs": "/usr/share/doc/libguestfs-xfs",
      "linux-image-amd64": "/usr/share/doc/linux-image-amd64",
    },
  },
  loop: {
    obstacle: () => (existsSync("/dev/loop-control") ? undefined : "there are no loop devices"),
    packages: { e2fsprogs: "/usr/sbin/mkfs.ext4" },
  },
  virtnbdbackup: { packages: { virtnbdbackup: "/usr/bin/virtnbdbackup" } },
  shellcheck: { packages: { shellcheck: "/usr/bin/shellcheck" } },
  strace: { packages: { strace: "/usr/bin/strace" } },
  gcc: { packages: { gcc: "/usr/bin/gcc" } },
  libvirt: {
    obstacle: namespaceProblem,
    packages: {
      "libvirt-daemon-system": "/usr/share/doc/libvirt-daemon-system",
      "libvirt-daemon-driver-lxc": "/usr/lib/libvirt/libvirt_lxc",
      "libvirt-clients": "/usr/bin/virsh",
      "qemu-system-x86": "/usr/bin/qemu-system-x86_64",
      "qemu-utils": "/usr/bin/qemu-img",
      "dnsmasq-base": "/usr/sbin/dnsmasq",
      iptables: "/usr/sbin/iptables",
      iproute2: "/usr/sbin/ip",
      nftables: "/usr/sbin/nft",
      tini: "/usr/bin/tini",
      procps: "/usr/bin/ps",
      attr: "/usr/bin/setfattr",
      ovmf: "/usr/share/OVMF",
      xorriso: "/usr/bin/xorriso",
      "swtpm-tools": "/usr/bin/swtpm_setup",
    },
  },
  "agent-guest": {
    packages: { kmod: "/usr/sbin/depmod" },
    download: { path: agentGuestFiles, fetch: buildAgentGuest },
  },
  "linux-guest": {
    packages: {
      virtinst: "/usr/bin/virt-install",
      mtools: "/usr/bin/mformat",
      fdisk: "/usr/sbin/sfdisk",
      e2fsprogs: "/usr/sbin/mkfs.ext4",
      kmod: "/usr/sbin/depmod",
      procps: "/usr/bin/ps",
    },
    download: { path: linuxGuestImage, fetch: buildLinuxGuestImage },
  },
  lxc: { obstacle: () => (existsSync("/sys/fs/cgroup/freezer") ? undefined : "this kernel mounts no cgroup v1") },
  time: { packages: { time: "/usr/bin/time" } },
  virtinst: { packages: { virtinst: "/usr/bin/virt-install" } },
  moto: {
    obstacle: () => namespaceProblem() ?? motoProblem(),
    packages: { iproute2: "/usr/sbin/ip", tini: "/usr/bin/tini" },
    download: { path: motoServer, fetch: installMoto },
  },
  ova: {
    packages: {
      mmdebstrap: "/usr/bin/mmdebstrap",
      fdisk: "/usr/sbin/sfdisk",
      e2fsprogs: "/usr/sbin/mkfs.ext4",
      "virt-v2v": "/usr/bin/virt-v2v",
      nbdkit: "/usr/bin/nbdkit",
    },
    download: { path: ovaFiles, fetch: buildOva },
  },
  "storage-lab": {
    packages: {
      e2fsprogs: "/usr/sbin/mkfs.ext4",
      "openssh-client": "/usr/bin/ssh",
      socat: "/usr/bin/socat",
      bindfs: "/usr/bin/bindfs",
    },
    packagesOn: {
      13: { "libvirt-daemon-driver-storage-logical": "/usr/share/doc/libvirt-daemon-driver-storage-logical" },
    },
    download: { path: () => labPackages, fetch: unpackLabPackages },
  },
  // Only unpacked from Debian's package, because installing it would enable a Prometheus server.
  promtool: { download: { path: findPromtool, fetch: unpackPromtool } },
  systemd: { packages: { systemd: "/usr/bin/systemd-analyze" } },
  "systemd-host": {
    obstacle: () => namespaceProblem() ?? systemdHostProblem(),
    packages: { systemd: "/lib/systemd/systemd" },
  },
  restic: { packages: { restic: "/usr/bin/restic" } },
  "vm-image": {
    packages: {
      mmdebstrap: "/usr/bin/mmdebstrap",
      e2fsprogs: "/usr/sbin/mkfs.ext4",
      gcc: "/usr/bin/gcc",
      socat: "/usr/bin/socat",
    },
  },
  "vsphere-simulator": {
    packages: {
      "golang-go": "/usr/bin/go",
      "golang-github-vmware-govmomi-dev": "/usr/share/gocode/src/github.com/vmware/govmomi/simulator",
    },
  },
  "watchdog-machine": {
    packages: { kmod: "/usr/sbin/depmod", "qemu-system-x86": "/usr/bin/qemu-system-x86_64" },
    download: { path: watchdogImage, fetch: buildWatchdogImage },
  },
} satisfies Record<string, Prerequisite>;

export type PrerequisiteName = keyof typeof table;
export const prerequisites: Readonly<Record<PrerequisiteName, Prerequisite>> = table;

/** Small prerequisites that individual tests of the three tiers declare as tags. */
export const taggedPrerequisites = [
  "cfengine",
  "dpkg",
  "faketime",
  "fuse",
  "gcc",
  "loop",
  "shellcheck",
  "strace",
  "systemd",
] as const satisfies PrerequisiteName[];

/** A file with `quick` is in `npm test` however long it takes. One with `exclusive` depends on timing. */
export const schedulingTags = ["quick", "exclusive"] as const;

declare module "vitest" {
  interface TestTags {
    tags: (typeof taggedPrerequisites)[number] | (typeof schedulingTags)[number];
  }
}

const obstacles = new Map<PrerequisiteName, string | undefined>();

export function obstacleTo(name: PrerequisiteName): string | undefined {
  if (!obstacles.has(name)) obstacles.set(name, prerequisites[name].obstacle?.());
  return obstacles.get(name);
}

export function missingPackages(name: PrerequisiteName): string[] {
  return Object.entries(packagesOf(name, debianRelease())).flatMap(([pkg, file]) => (existsSync(file) ? [] : [pkg]));
}

function packagesOf(name: PrerequisiteName, release = ""): Packages {
  const { packages, packagesOn } = prerequisites[name];
  return { ...packages, ...packagesOn?.[release] };
}

export function debianRelease(): string | undefined {
  const text = existsSync("/etc/os-release") ? readFileSync("/etc/os-release", "utf8") : "";
  return /^ID=debian$/m.test(text) ? /^VERSION_ID="(\d+)"$/m.exec(text)?.[1] : undefined;
}

/** The prerequisites of the system tier and of the tutorial's hosts. */
const debian13Prerequisites = ["libvirt", "systemd-host", "linux-guest", ...taggedPrerequisites] as const;

function debian13Packages(): string[] {
  return [...new Set(debian13Prerequisites.flatMap((name) => Object.keys(packagesOf(name, "13"))))];
}

/** A suite that uses this root must declare the need `debian13`. */
export function debian13Root(): string {
  return rootWith(debian13Packages());
}

export function unmet(needs: readonly PrerequisiteName[]): string | undefined {
  const obstacle = needs.map(obstacleTo).find((problem) => problem !== undefined);
  if (obstacle !== undefined) return obstacle;
  const downloads = needs.filter((name) => {
    const { download } = prerequisites[name];
    return download !== undefined && !existsSync(download.path());
  });
  const missing = [...new Set(needs.flatMap(missingPackages)), ...downloads];
  return missing.length === 0 ? undefined : `not installed: ${missing.join(", ")}`;
}

function namespaceProblem(): string | undefined {
  if (process.getuid?.() !== 0) return "needs root";
  const namespaces = ["--mount", "--net", "--uts", "--ipc", "--pid", "--fork", "--propagation=private"];
  const { status, stderr, error } = spawnSync("unshare", [...namespaces, "--mount-proc", "true"], {
    encoding: "utf8",
  });
  if (status === 0) return undefined;
  return `needs namespaces and mounts (CAP_SYS_ADMIN), which a plain container lacks: ${error?.message ?? stderr.trim()}`;
}
