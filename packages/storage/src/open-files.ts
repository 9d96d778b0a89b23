/** What a process has open, by the kernel's own lists: no file is touched, for its storage may hang. */
import { readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";

/** One descriptor: a path, or `socket:[INODE]` and the like. */
export interface OpenFile {
  readonly number: string;
  readonly target: string;
}

/** The open files of a process; empty when it is gone. */
export function openFiles(pid: number): readonly OpenFile[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).flatMap((number) => {
      const target = attempt(() => readlinkSync(`/proc/${pid}/fd/${number}`));
      return target === undefined ? [] : [{ number, target }];
    });
  } catch {
    return [];
  }
}

/** File systems whose data lies on other machines while this kernel does the writing. */
const remoteFileSystems =
  /^(?:nfs4?|ceph|cifs|smb3|9p|afs|lustre|gpfs|ocfs2|gfs2|fuse\.(?:glusterfs|ceph-fuse|sshfs))$/;
/** Block devices whose data lies on other machines, by their folder in sysfs: iSCSI, Fibre Channel, and network block devices. */
const remoteDevices = /\/(?:session\d+|rport-[^/]*|block\/(?:rbd|nbd|drbd)\d+)(?:\/|$)/;

/**
 * Whether this kernel writes to other machines' storage for the process: on a file system of the network, or on a block device that is reached
 * over it. Then what was under way goes on after the process has ended.
 */
export function hasKernelStorage(pid: number, files: readonly OpenFile[], sysfs = "/sys"): boolean {
  const mounts = fileSystems(pid);
  return files.some(({ number, target }) => {
    if (!target.startsWith("/")) return false;
    const info = readText(`/proc/${pid}/fdinfo/${number}`);
    const kind = mounts.get(/^mnt_id:\s*(\d+)/m.exec(info)?.[1] ?? "") ?? "";
    if (remoteFileSystems.test(kind)) return true;
    // Device nodes lie in memory, so that to ask for their numbers waits for no storage.
    return /^(?:devtmpfs|tmpfs)$/.test(kind) && isRemoteDevice(`/proc/${pid}/fd/${number}`, sysfs);
  });
}

/** File systems by the number of their mount, as the process sees them. */
function fileSystems(pid: number): ReadonlyMap<string, string> {
  const lines = readText(`/proc/${pid}/mountinfo`).split("\n");
  return new Map(lines.map((line) => [line.split(" ", 1)[0] ?? "", / - (\S+)/.exec(line)?.[1] ?? ""]));
}

function isRemoteDevice(path: string, sysfs: string): boolean {
  const node = attempt(() => statSync(path));
  if (node === undefined || !node.isBlockDevice()) return false;
  // As glibc's major() and minor() take the number apart.
  const major = (node.rdev >>> 8) & 0xfff;
  const minor = (node.rdev & 0xff) | ((node.rdev >>> 12) & ~0xff);
  return liesElsewhere(`${sysfs}/dev/block/${major}:${minor}`);
}

/** Whether a block device, by its folder in sysfs, or one of those that it is made of (LVM, multipath, RAID), is another machine's. */
export function liesElsewhere(folder: string): boolean {
  const real = attempt(() => realpathSync(folder)) ?? folder;
  if (remoteDevices.test(real)) return true;
  const parts = attempt(() => readdirSync(`${folder}/slaves`)) ?? [];
  return parts.some((name) => liesElsewhere(`${folder}/slaves/${name}`));
}

function readText(path: string): string {
  return attempt(() => readFileSync(path, "utf8")) ?? "";
}

/** Processes and devices go while they are looked at. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
