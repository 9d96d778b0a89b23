/** Finds paths that exist, but that QEMU is certain to reject. Whatever is doubtful counts as usable. */
import { constants } from "node:fs";
import { dirname } from "node:path";
import { type DiskHost, isRemoteMount, locatePath, type PathStatus } from "@berth/storage";
import type { PathUse, Shortfall } from "../host-fit.ts";

export interface PathFacts {
  readonly disks: DiskHost;
  readonly statuses: ReadonlyMap<string, PathStatus>;
  /** The user that QEMU runs as. Undefined if libvirt does not say. */
  readonly qemuUid: number | undefined;
}

const { S_IFMT, S_IFREG, S_IFBLK, S_IFCHR, S_IFDIR } = constants;
const types = {
  file: { name: "a regular file", modes: [S_IFREG] },
  program: { name: "a regular file", modes: [S_IFREG] },
  device: { name: "a device", modes: [S_IFBLK, S_IFCHR] },
  directory: { name: "a directory", modes: [S_IFDIR] },
};

/** systemd's `ProtectSystem` makes these directories read-only for the agent, but not for QEMU. */
const protectedPaths = /^\/(?:usr|etc|boot|efi)\//;

export function whyUnusable(what: string, path: string, use: PathUse, facts: PathFacts): Shortfall | undefined {
  const status = facts.statuses.get(path);
  if (status?.is !== "present") return undefined;
  const found = (fault: string, remedy: string) => ({ why: `${what} ${path} ${fault}`, remedy });
  const type = use.as && types[use.as];
  if (type?.modes.includes(status.mode & S_IFMT) === false)
    return found(`is not ${type.name}`, "provide it at the same path on both hosts");
  if (use.as === "program" && (status.mode & 0o111) === 0) return found("is not executable", "make it executable");
  const mount = use.isWritten && (status.mode & S_IFMT) === S_IFREG ? locatePath(path, facts.disks)?.mount : undefined;
  if (mount?.isReadOnly && !protectedPaths.test(`${mount.point}/`))
    return found(`is on ${mount.point}, which is mounted read-only`, "mount it for writing");
  const closed = searchedDirectories(path, use, facts.disks).find((directory) => isClosed(directory, facts));
  if (closed === undefined) return undefined;
  return found(`is below ${closed}, which QEMU's user may not enter`, `run \`chmod o+x ${closed}\` there`);
}

/** The directories that QEMU must enter to open the path. A file server decides by its own rules, so it is left out. */
export function searchedDirectories(path: string, use: PathUse | undefined, disks: DiskHost): readonly string[] {
  const directory = dirname(path);
  if (use?.isOpenedByQemu !== true || directory === dirname(directory)) return [];
  const mount = locatePath(directory, disks)?.mount;
  const isLocal = mount !== undefined && !isRemoteMount(mount);
  return [...searchedDirectories(directory, use, disks), ...(isLocal ? [directory] : [])];
}

/** An ACL that admits anyone shows in the group's bits. */
function isClosed(directory: string, { statuses, qemuUid = 0 }: PathFacts): boolean {
  const status = statuses.get(directory);
  return qemuUid !== 0 && status?.is === "present" && status.uid !== qemuUid && (status.mode & 0o011) === 0;
}
