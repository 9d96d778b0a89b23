/** Finds the aliases and overlays of a disk that the guest did not have in its last run. */
import { type FoundDisk, isSameImage, sourceAt } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { isNewDisk } from "../written-disks.ts";

export interface LinkPorts extends Pick<DiskPorts, "inspectDisks"> {
  readonly records: Pick<RecordStore, "pathsWithInode">;
  /** Undefined if the path cannot be resolved. Absent where there are no links. */
  realPath?(path: string): Task<string | undefined>;
  /** Whether the paths are one entry of one directory, even on different mounts. Undefined without an answer. */
  isSameEntry?(one: string, other: string): Task<boolean | undefined>;
}

/** The paths that were found, or the image that could not be examined. */
export type PathSearch = readonly string[] | { readonly unreadable: string };

export const isNewPath = (record: StateRecord | undefined, path: string) =>
  path.startsWith("/") && isNewDisk(record, path);

/** Whether an image is missing from another mount than its recorded one, which proves no deletion. */
export function isUnmounted(record: StateRecord | undefined, path: string, here: FoundDisk | undefined): boolean {
  return here?.status.is === "missing" && here.mount !== (record?.extension?.mounts?.[path] ?? here.mount);
}

/**
 * Returns the path and, for a new disk, the others by which guests may know that image: the target of a link, and each
 * recorded path that leads to the same file. Inode numbers repeat on other file systems, so they only select candidates.
 */
export function* aliasesOf(ports: LinkPorts, record: StateRecord | undefined, path: string): Task<PathSearch> {
  if (ports.realPath === undefined || !isNewPath(record, path)) return [path];
  const real = yield* ports.realPath(path);
  const [here] = yield* ports.inspectDisks([sourceAt(path)]);
  if (here?.inode !== undefined && real === undefined) return { unreadable: path };
  const recorded = here?.inode === undefined ? [] : ports.records.pathsWithInode(here.inode);
  const candidates = recorded.filter((each) => each.startsWith("/") && each !== path && each !== real);
  const found = candidates.length === 0 ? [] : yield* ports.inspectDisks(candidates.map(sourceAt));
  const aliases = new Set([path, real ?? path]);
  for (const [index, each] of candidates.entries()) {
    const other = found[index];
    // Two mounts of one share have different device numbers, and can give its server different names.
    const mayBeSame = here?.shared === true && other?.shared === true && here.inode === other.inode;
    const isSame =
      isSameImage(here, other) ||
      (mayBeSame && ports.isSameEntry !== undefined && (yield* ports.isSameEntry(path, each)));
    if (isSame === undefined) return { unreadable: each };
    if (isSame) aliases.add(each);
  }
  return [...aliases];
}

/**
 * Returns the guest's former disks that are overlays of a new one, as after a detach during a snapshot. No listing finds
 * those that are in another directory, have not been written, or lie above such an overlay. A base that was written
 * later has had them merged.
 *
 * @param canWait whether the guest runs without the disk. Otherwise lost storage must not keep it from a disk that it
 * has never had, as in a restore.
 */
export function* formerOverlays(
  ports: Pick<DiskPorts, "inspectDisks" | "backingChain">,
  record: StateRecord | undefined,
  path: string,
  canWait: boolean,
): Task<PathSearch> {
  const had = record?.extension?.formerDisks ?? [];
  const former = had.filter((each) => each.startsWith("/") && each !== path);
  if (former.length === 0 || !isNewPath(record, path)) return [];
  const [base, ...found] = yield* ports.inspectDisks([path, ...former].map(sourceAt));
  const hasHad = had.includes(path) || found.some((each) => isSameImage(base, each));
  const isStrict = canWait || hasHad;
  const overlays: string[] = [];
  for (const [index, each] of former.entries()) {
    const isLater = (found[index]?.stamp?.modifiedMs ?? -1) >= (base?.stamp?.modifiedMs ?? Number.POSITIVE_INFINITY);
    const chain = isLater ? yield* ports.backingChain(each) : [];
    if (isStrict && (chain === undefined || found[index]?.status.is === "unknown")) return { unreadable: each };
    if (hasHad && isUnmounted(record, each, found[index])) return { unreadable: each };
    const below = chain?.length ? yield* ports.inspectDisks(chain.map(sourceAt)) : [];
    if (below.some((image) => isSameImage(base, image))) overlays.push(each);
  }
  return overlays;
}
