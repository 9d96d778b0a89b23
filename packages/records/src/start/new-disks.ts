/** Finds the aliases and overlays of a disk that the guest did not have in its last run. */
import { sourceAt } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";

export interface LinkPorts {
  /** Undefined if the path cannot be resolved. Absent where there are no links. */
  realPath?(path: string): Task<string | undefined>;
}

/** The overlays of a disk, or the image that could not be examined. */
export type OverlaySearch = readonly string[] | { readonly unreadable: string };

const isNew = (record: StateRecord | undefined, path: string) =>
  path.startsWith("/") && record?.disks.some(({ source }) => source.place === path) !== true;

/** Returns the path and, for a new disk behind a link, the link's target, since others may know it by either. */
export function* aliasesOf(ports: LinkPorts, record: StateRecord | undefined, path: string): Task<readonly string[]> {
  const real = ports.realPath !== undefined && isNew(record, path) ? yield* ports.realPath(path) : undefined;
  return [...new Set([path, real ?? path])];
}

/**
 * Returns the guest's former disks that are overlays of a new one, as after a detach during a snapshot. No listing finds
 * those that are in another directory, have not been written, or lie above such an overlay. A base that was written
 * later has had them merged.
 */
export function* formerOverlays(
  ports: Pick<DiskPorts, "inspectDisks" | "backingChain">,
  record: StateRecord | undefined,
  path: string,
): Task<OverlaySearch> {
  const had = record?.extension?.formerDisks ?? [];
  const former = had.filter((each) => each.startsWith("/") && each !== path);
  if (former.length === 0 || !isNew(record, path)) return [];
  const [base, ...found] = yield* ports.inspectDisks([path, ...former].map(sourceAt));
  const overlays: string[] = [];
  for (const [index, each] of former.entries()) {
    const isLater = (found[index]?.stamp?.modifiedMs ?? -1) >= (base?.stamp?.modifiedMs ?? Number.POSITIVE_INFINITY);
    const chain = isLater ? yield* ports.backingChain(each) : [];
    // Lost storage must not keep the guest from a disk that it has never had, as in a restore.
    if (had.includes(path) && (chain === undefined || found[index]?.status.is === "unknown"))
      return { unreadable: each };
    if (chain?.includes(path)) overlays.push(each);
  }
  return overlays;
}
