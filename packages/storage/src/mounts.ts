/** Finds a path's file system from mountinfo, because touching the path would hang if its server is unreachable. */
import { dirname, join, resolve } from "node:path";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

/** One line of mountinfo (proc_pid_mountinfo(5)). */
export interface Mount {
  readonly id: string;
  readonly point: string;
  /** The directory of the file system that is mounted: `/` except for a bind mount. */
  readonly root: string;
  /** File system type, such as `ext4`, `nfs4` or `fuse.glusterfs`. */
  readonly type: string;
  readonly source: string;
  /** The mount option, such as `nolock`, that makes file locks local to this host. */
  readonly localLocks?: string;
  readonly isReadOnly?: true;
}

export interface ResolvedPath {
  readonly mount: Mount;
  /** The path relative to the file system's root, which is the same on every host that mounts it. */
  readonly path: string;
  /** The path on this host, with symbolic links resolved. */
  readonly local: string;
}

export function parseMounts(mountinfo: string): readonly Mount[] {
  return mountinfo.split("\n").flatMap((line) => {
    const [left = "", right = ""] = line.split(" - ");
    const [id = "", , , root, point, ownOptions = ""] = left.split(" ").map(unescapeOctal);
    const [type, source, options = ""] = right.split(" ").map(unescapeOctal);
    if (root === undefined || point === undefined || type === undefined || source === undefined) return [];
    const localLocks = /\b(?:nolock|nobrl|localflocks|local_lock=(?:all|posix))\b/.exec(options)?.[0];
    const isReadOnly = [ownOptions, options].some((list) => /^ro\b/.test(list));
    return [{ id, root, point, type, source, ...(localLocks && { localLocks }), ...(isReadOnly && { isReadOnly }) }];
  });
}

/** Cache of the parsed mount table, which is read several times a second and rarely changes. */
let lastRead: { readonly text: string; readonly mounts: readonly Mount[] } = { text: "", mounts: [] };

/** The table is empty if the process has exited. @throws AgentError STATE_FILE_UNAVAILABLE */
export function readMounts(pid: number | "self" = "self"): readonly Mount[] {
  const text = readTextOrUndefined(`/proc/${pid}/mountinfo`) ?? "";
  if (text !== lastRead.text) lastRead = { text, mounts: parseMounts(text) };
  return lastRead.mounts;
}

export function unescapeOctal(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

const linksMax = 40;
const indexes = new WeakMap<readonly Mount[], ReadonlyMap<string, Mount>>();

/** Follows symbolic links up to the first remote mount. Undefined if no mount contains the path. */
export function resolvePath(
  path: string,
  mounts: readonly Mount[],
  readLink: (path: string) => string | undefined,
  isRemote: (mount: Mount) => boolean,
): ResolvedPath | undefined {
  const isSafe = (entry: string) => {
    const mount = mountOf(entry, mounts);
    return mount !== undefined && !isRemote(mount);
  };
  let remaining = resolve(path).split("/").slice(1);
  let current = "/";
  for (let links = 0; remaining.length > 0 && links < linksMax; ) {
    const [name = "", ...rest] = remaining;
    const next = current === "/" ? `/${name}` : `${current}/${name}`;
    if ((current === "/" && !isSafe(current)) || !isSafe(next)) break;
    const link = readLink(next);
    if (link === undefined) {
      current = next;
      remaining = rest;
      continue;
    }
    links += 1;
    remaining = [...resolve(dirname(next), link).split("/").filter(Boolean), ...rest];
    current = "/";
  }
  const local = join(current, ...remaining);
  const mount = mountOf(local, mounts);
  if (mount === undefined) return undefined;
  return { mount, local, path: join(mount.root, local.slice(mount.point === "/" ? 0 : mount.point.length)) };
}

/** The longest mount point that contains the path wins. Of two mounts on one point, the later hides the earlier. */
export function mountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  const byPoint = indexes.get(mounts) ?? new Map(mounts.map((mount) => [mount.point, mount]));
  indexes.set(mounts, byPoint);
  for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1)) {
    const mount = byPoint.get(path.slice(0, end));
    if (mount !== undefined) return mount;
  }
  return path.startsWith("/") ? byPoint.get("/") : undefined;
}
