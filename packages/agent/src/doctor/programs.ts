/** `test/platform/deploy/programs.test.ts` keeps this list and the Debian package's relations complete. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { seedDirectory } from "@berth/domain-xml";
import { type CheckedHost, type CheckResult, type HostCheck, ok, warning } from "./host-check.ts";

export interface ProgramPackage {
  readonly programs: string;
  /** The Debian package relation. `essential` packages are on every Debian system and are not declared. */
  readonly relation: "essential" | "Depends" | "Recommends" | "Suggests";
  /** Doctor requires the programs on every host, on hosts that run guests, or where the given path exists. */
  readonly neededBy?: "all" | "guests" | `/${string}`;
  readonly alternative?: string;
}

const essential = (programs: string): ProgramPackage => ({ programs, relation: "essential", neededBy: "all" });

/** Keyed by Debian package. Storage backends and fence devices name their own package when a program is missing. */
export const programPackages: Readonly<Record<string, ProgramPackage>> = {
  coreutils: essential(
    "b2sum base64 cat chmod cp cut date dd dirname env head ln ls mkdir mkfifo mktemp mv nice readlink realpath rm rmdir seq sha1sum sha256sum sha512sum sleep sort stat sync tail test timeout touch uname",
  ),
  "base-files": essential("awk"),
  bsdutils: essential("logger"),
  dash: essential("sh"),
  diffutils: essential("cmp diff"),
  findutils: essential("find xargs"),
  grep: essential("grep"),
  gzip: essential("gunzip gzip"),
  "libc-bin": essential("getent"),
  "perl-base": { programs: "perl", relation: "essential" },
  sed: essential("sed"),
  tar: essential("tar"),
  "util-linux": essential("blkdiscard blockdev chrt dmesg flock ionice setpriv setsid wdctl"),
  passwd: { programs: "groupadd", relation: "Depends" },
  attr: { programs: "setfattr", relation: "Recommends", neededBy: "guests" },
  iproute2: { programs: "ip ss", relation: "Recommends", neededBy: "guests" },
  "libvirt-clients": { programs: "virsh", relation: "Recommends", neededBy: "guests" },
  mount: { programs: "mount umount", relation: "Recommends", neededBy: "guests" },
  "qemu-utils": { programs: "qemu-img qemu-io qemu-nbd", relation: "Recommends", neededBy: "guests" },
  systemd: {
    programs: "journalctl systemctl systemd-detect-virt systemd-notify systemd-run",
    relation: "Recommends",
    neededBy: "/run/systemd/system",
  },
  xorriso: { programs: "xorriso", relation: "Recommends", neededBy: seedDirectory, alternative: "genisoimage" },
  "ceph-common": { programs: "ceph rados rbd", relation: "Suggests" },
  curl: { programs: "curl", relation: "Suggests", neededBy: "/proc/drbd" },
  dmsetup: { programs: "dmsetup", relation: "Suggests" },
  "drbd-utils": { programs: "drbdadm drbdmeta drbdsetup", relation: "Suggests", neededBy: "/proc/drbd" },
  genisoimage: { programs: "genisoimage", relation: "Suggests" },
  guestfish: { programs: "guestfish", relation: "Suggests" },
  kmod: { programs: "modprobe rmmod", relation: "Suggests", neededBy: "/sbin/lvm" },
  lvm2: { programs: "lvchange lvm", relation: "Suggests" },
  nbdkit: { programs: "nbdkit", relation: "Suggests" },
  openssl: { programs: "openssl", relation: "Suggests" },
  "openssh-client": { programs: "ssh", relation: "Suggests" },
  "sg3-utils": { programs: "sg_persist", relation: "Suggests" },
  "virt-v2v": { programs: "virt-v2v-in-place", relation: "Suggests" },
  "xen-utils-common": { programs: "xl", relation: "Suggests", neededBy: "/proc/xen/privcmd" },
};

export const programsCheck: HostCheck = { name: "programs", run };

/** The search path of systemd services. The caller's PATH may lack the sbin directories. */
const directories = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

async function run({ root, config, isWitness }: CheckedHost): Promise<readonly CheckResult[]> {
  const runsGuests = isWitness !== true && !config.embedded;
  const searched = [...directories, ...(process.env.PATH?.split(":") ?? [])];
  const isInstalled = (file: string) => searched.some((path) => existsSync(join(root, path, file)));
  const results = Object.entries(programPackages).flatMap(([name, { programs, neededBy, alternative }]) => {
    if (neededBy === undefined || (neededBy === "guests" && !runsGuests)) return [];
    if (neededBy.startsWith("/") && !existsSync(join(root, neededBy))) return [];
    if (alternative !== undefined && isInstalled(alternative)) return [];
    const missing = programs.split(" ").filter((file) => !isInstalled(file));
    return missing.length === 0
      ? []
      : warning(`missing: ${missing.join(", ")} (package ${name})`, `\`apt install ${name}\``);
  });
  return results.length === 0 ? ok("all that this host needs are installed") : results;
}
