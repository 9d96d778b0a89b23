/**
 * Judges commands on the disks of a guest that is off. Their results would pass the checks of a start, so a copy, a
 * snapshot or a growth would turn data that a start refuses into the guest's state.
 */
import type { GuestId } from "@berth/claims";
import { meantRecord } from "../identity/promise-meaning.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { type AddedDiskPorts, foreignDisk } from "./added-disks.ts";
import { checkChain } from "./chain-check.ts";
import { dataObstacle } from "./data-check.ts";
import { type ImagePorts, imageObstacle } from "./image-check.ts";
import { gatherFacts } from "./start-facts.ts";

/** Which checks of a start the disks must pass, by what a command does with them. */
export const diskUses = {
  /** A newer overlay may be one that somebody has built on a template, and a copy takes nothing from it. */
  copy: { writes: false, checksOverlays: false, mayBeIncomplete: false },
  move: { writes: false, checksOverlays: true, mayBeIncomplete: false },
  change: { writes: true, checksOverlays: true, mayBeIncomplete: false },
  /** A revert discards the latest state, so that may be incomplete or in an unrecorded overlay. */
  revert: { writes: true, checksOverlays: false, mayBeIncomplete: true },
} as const;

export type DiskUse = keyof typeof diskUses;

/**
 * @param xml the definition of the next start
 * @param isWaived whether the guest may start from other data than it last wrote
 */
export function* commandObstacle(
  ports: AddedDiskPorts & ImagePorts,
  guest: GuestId,
  xml: string,
  use: DiskUse,
  isWaived: boolean,
): Task<string | undefined> {
  const { checksOverlays, mayBeIncomplete, writes } = diskUses[use];
  const foreign = yield* foreignDisk(ports, guest, xml, writes);
  if (foreign !== undefined || isWaived) return foreign;
  const record = meantRecord(ports, guest);
  const [facts] = record === undefined ? [] : yield* gatherFacts(ports, [{ record }]);
  const obstacle =
    (facts && dataObstacle({ ...facts, starting: disksOf(xml), isForecast: true })) ??
    (checksOverlays ? (yield* checkChain(ports, guest, record, xml)).obstacle : undefined);
  if (obstacle !== undefined || mayBeIncomplete) return obstacle;
  const incomplete = yield* imageObstacle(ports, guest, xml);
  return incomplete?.isUnknown === false ? incomplete.why : undefined;
}
