/** Decides whether a restore can be undone, and whether a spare fleet's copy of a guest can be replaced. */

import { pendingMoves } from "../disk-versions.ts";
import { type FoundDisk, isFound, isSameDisk, sourceAt } from "../disks.ts";
import { knownPlaces } from "../former-disks.ts";
import type { LastRestore } from "../record-extension.ts";
import type { BaseObstacle } from "../start/base-check.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import { chainOf } from "../written-disks.ts";
import type { Backup } from "./catalog.ts";

/** Returns the note of the last restore for a record with these disks. */
export function followRestore(last: LastRestore | undefined, disks: readonly RecordedDisk[], isRunning: boolean) {
  if (last === undefined) return undefined;
  const { spare, ...rest } = last;
  const isUsed = disks.some((disk) => chainOf(disk).some((place) => last.former?.places.includes(place)));
  const former = last.former && { former: { ...last.former, ...(isUsed && { wasUsed: true as const }) } };
  return { ...rest, ...former, ...(isRunning ? {} : spare && { spare }) };
}

/** Returns the images that a guest had written to, for those targets whose disks a restore replaces. */
export function writtenImages({ disks, extension }: StateRecord, targets: readonly string[]) {
  return disks
    .filter(({ target }) => targets.includes(target))
    .flatMap((disk) => [
      { ...disk, path: disk.source.place },
      ...(extension?.bases ?? [])
        .filter(({ path, isWritten }) => isWritten && disk.backing.includes(path))
        .map((base) => ({ ...base, source: sourceAt(base.path) })),
    ]);
}

export interface UndoFacts {
  readonly record: StateRecord;
  /** The record before the restore, and when each of its files had last been written then. */
  readonly former: StateRecord;
  readonly modifiedMs: Readonly<Record<string, number>>;
  readonly targets: readonly string[];
  /** What is at the places of `writtenImages` now. */
  readonly found: ReadonlyMap<string, FoundDisk>;
  /** Another guest that has or has had each place. */
  readonly users: ReadonlyMap<string, string>;
  /** What the check of a start finds against the backing images of the former record. */
  readonly bases: readonly Pick<BaseObstacle, "path" | "why">[];
}

/** Says why the former disks may no longer have the state that the guest has left in them. */
export function undoObstacle(facts: UndoFacts): string | undefined {
  const { record, former, modifiedMs, targets, found, users } = facts;
  const { disks: restored = {}, former: kept } = record.extension?.lastRestore ?? {};
  if (kept?.wasUsed) return `${record.guest} has had one of its former disks again since the restore`;
  for (const [target, place] of Object.entries(restored))
    if (!record.disks.some((disk) => disk.target === target) || !knownPlaces(record).includes(place))
      return `its disk ${target} is no longer the restored one`;
  const move = pendingMoves(former).find(({ target }) => targets.includes(target));
  if (move !== undefined) return `it had last written to ${move.latest}, but policy had given it ${move.place}`;
  for (const image of writtenImages(former, targets)) {
    const { path } = image;
    const [here, thenMs] = [found.get(path), modifiedMs[path] ?? former.extension?.sizes?.[path]?.stoppedMs];
    if (users.has(path)) return `${users.get(path)} has used ${path} since the restore`;
    if (here === undefined || !(isFound(here) || here.awaitsAcquire)) return `${path} is missing`;
    if (isFound(here) && image.ids.length > 0 && !isSameDisk(image, here)) return `${path} is another image now`;
    if (here.stamp === undefined) continue;
    if (thenMs === undefined) return `${path} could not be inspected during the restore, so it may have changed`;
    if (here.stamp.modifiedMs !== thenMs) return `${path} has been written since the restore`;
  }
  const below = former.disks.flatMap(({ target, backing }) => (targets.includes(target) ? backing : []));
  return facts.bases.find(({ path }) => below.includes(path))?.why;
}

/**
 * Says why a backup of another fleet may not replace this guest. Only a copy that is still as it was restored has
 * nothing that the other fleet lacks.
 * @param found what is at the places of the guest's disks, if they have been inspected
 */
export function refreshObstacle(
  record: StateRecord | undefined,
  backup: Pick<Backup, "uuid" | "series" | "guestId">,
  found: ReadonlyMap<string, FoundDisk> = new Map(),
): string | undefined {
  const { lastRestore, unopened = [], id, history } = record?.extension ?? {};
  const { spare, disks = {} } = lastRestore ?? {};
  if (record?.uuid !== backup.uuid || (id !== backup.guestId && spare?.series !== backup.series))
    return "this fleet has another guest of that name";
  if (spare === undefined || !record.disks.every(({ source }) => unopened.includes(source.place)))
    return "it has run in this fleet";
  if (history?.packed) return "it has a snapshot in this fleet";
  for (const [target, place] of Object.entries(disks)) {
    if (record.disks.find((disk) => disk.target === target)?.source.place !== place)
      return `its disk ${target} is no longer the restored one`;
    const stamp = found.get(place)?.stamp;
    if (stamp !== undefined && stamp.modifiedMs !== spare.modifiedMs[place])
      return `${place} has been written since its restore`;
  }
  return undefined;
}
