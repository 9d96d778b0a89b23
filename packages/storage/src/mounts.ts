/** Which file system a path lies on, by `/proc/self/mountinfo`: read without touching the path, which may hang for ever on a server that is gone. */
import { lstatSync, readlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

/** One line of mountinfo (proc_pid_mountinfo(5)). */
export interface Mount {
  /** Where it is mounted. */
  readonly point: string;
  /** What of the file system is mounted there: `/` unless it is a part. */
  readonly root: string;
  /** `ext4`, `nfs4`, `fuse.glusterfs`. */
  readonly type: string;
  /** Device, or server and export. */
  readonly source: string;
  /** The option by which locks of files stay on this host, such as `nolock`. */
  readonly localLocks?: string;
}

/** Where a path leads. */
export interface PathPlace {
  readonly mount: Mount;
  /** From the root of the file system on, as every host that mounts it has it. */
  readonly path: string;
  /** On this host, links followed as far as that is safe. */
  readonly local: string;
}

/** Mounts by `text`, the later ones above the earlier. */
export function parseMounts(text: string): readonly Mount[] {
  return text.split("\n").flatMap((line) => {
    const [left = "", right = ""] = line.split(" - ");
    const [, , , root, point] = left.split(" ").map(unescaped);
    const [type, source, options = ""] = right.split(" ").map(unescaped);
    if (root === undefined || point === undefined || type === undefined || source === undefined) return [];
    const localLocks = /\b(?:nolock|nobrl|localflocks|local_lock=(?:all|posix))\b/.exec(options)?.[0];
    return [{ root, point, type, source, ...(localLocks !== undefined && { localLocks }) }];
  });
}

/** The mounts of this process now. */
export function readMounts(): readonly Mount[] {
  return parseMounts(readTextOrUndefined("/proc/self/mountinfo") ?? "");
}

/** `\040` is a blank. */
function unescaped(word: string): string {
  return word.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

const cluster: ReadonlySet<string> = new Set(["gfs2", "ocfs2"]);
const network =
  /^(?:nfs4?|cifs|smb3|ceph|lustre|gpfs|beegfs|9p|virtiofs|afs|autofs|fuse|fuse\..*|gfs2|ocfs2|pvfs2|orangefs|quobyte)$/;

/** Whether other hosts may have the same files: those of a server, or of a cluster's file system. */
export function isShared({ type }: Mount): boolean {
  return network.test(type);
}

/** Whether a file system lies on a device that several hosts mount. */
export function isClusterDevice({ type }: Mount): boolean {
  return cluster.has(type);
}

const linksMost = 40;

/**
 * Follows links, but not into what another host serves. Undefined where no mount has the path.
 *
 * @param linkOf what a link says; undefined for anything else. @default the real one
 */
export function placeOfPath(
  path: string,
  mounts: readonly Mount[],
  linkOf: (path: string) => string | undefined = readLink,
): PathPlace | undefined {
  let left = resolve(path).split("/").slice(1);
  let at = "/";
  for (let links = 0; left.length > 0 && links < linksMost; ) {
    const [name = "", ...rest] = left;
    const mount = mountOf(at, mounts);
    if (mount === undefined || isShared(mount)) break;
    const next = join(at, name);
    const nextMount = mountOf(next, mounts);
    const link = nextMount === undefined || isShared(nextMount) ? undefined : linkOf(next);
    if (link === undefined) {
      at = next;
      left = rest;
      continue;
    }
    links += 1;
    left = [...resolve(dirname(next), link).split("/").filter(Boolean), ...rest];
    at = "/";
  }
  const local = join(at, ...left);
  const mount = mountOf(local, mounts);
  if (mount === undefined) return undefined;
  return { mount, local, path: join(mount.root, local.slice(mount.point === "/" ? 0 : mount.point.length)) };
}

/** What a link says; undefined for anything else. */
export function readLink(path: string): string | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true ? readlinkSync(path) : undefined;
  } catch {
    return undefined;
  }
}

/** The longest point that the path lies under; of two at one point the later hides the earlier. */
function mountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  let found: Mount | undefined;
  for (const mount of mounts) {
    const { point } = mount;
    if (path !== point && !path.startsWith(point === "/" ? "/" : `${point}/`)) continue;
    if (found === undefined || point.length >= found.point.length) found = mount;
  }
  return found;
}
