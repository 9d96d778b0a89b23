/**
 * `delete --disks` keeps the disks that a restore or a move has left, and an earlier policy still names them. The record
 * of the deletion notes the length and time of each, because a new guest's file may take the path of one.
 */
import { guestWord } from "@berth/model";
import { type FoundDisk, sourceAt } from "../disks.ts";
import { leftPlaces } from "../former-disks.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordExtension } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import type { CopyObstacle } from "./copy-check.ts";
import { hasRunOn } from "./outdated-copy.ts";

type Ports = Pick<DiskPorts, "inspectDisks">;

/** Returns the former disks of a guest that is being deleted, and their backing images, which policy may name instead. */
export function* outlivedDisks(
  ports: Ports & Pick<DiskPorts, "backingChain">,
  record: StateRecord,
): Task<RecordExtension["retired"]> {
  const disks = [];
  for (const place of leftPlaces(record)) {
    const isPath = place.startsWith("/");
    for (const path of [place, ...((isPath && (yield* ports.backingChain(place))) || [])]) {
      const [here] = isPath ? yield* ports.inspectDisks([sourceAt(path)]) : [];
      disks.push({ path, bytes: 0, modifiedMs: 0, ...here?.stamp });
    }
  }
  return disks;
}

/** Objects if the first start after a deletion would write to one of those disks. */
export function* outlivedDiskObstacle(
  ports: Ports,
  record: StateRecord | undefined,
  xml: string,
): Task<CopyObstacle | undefined> {
  if (record?.extension?.retired === undefined || record.extension.deletedEpoch === undefined) return undefined;
  if (record.disks.some(({ source }) => hasRunOn(record, source.place))) return undefined;
  for (const { source } of disksOf(xml)) {
    const left = record.extension.retired.find(({ path }) => path === source.place);
    if (left === undefined) continue;
    const [here] = (yield* ports.inspectDisks([source])) as [FoundDisk];
    // A copy has another time, but the same length.
    const { modifiedMs, bytes } = here.stamp ?? left;
    const isAnotherFile = modifiedMs !== left.modifiedMs && bytes !== left.bytes;
    if (here.status.is === "missing" || isAnotherFile) continue;
    const name = guestWord(record.guest);
    const why = `its disk ${source.place} is outdated: a restore or a move has left it, and the disk that took its place was deleted; to get its last backup, run \`berth delete ${name}\` and then \`berth restore ${name}\``;
    return { why, source: source.place, isUnknown: false };
  }
  return undefined;
}
