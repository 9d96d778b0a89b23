/** Checks that the files of a definition are whole, and that the guest has not left them for newer ones. */
import type { GuestId } from "@berth/claims";
import type { FoundDisk } from "../disks.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { type CopyObstacle, type CopyPorts, copyObstacle } from "./copy-check.ts";
import { outdatedDisk } from "./outdated-disks.ts";
import { outlivedDiskObstacle } from "./outlived-disks.ts";
import { withFlatCopies, withReceivedDisks } from "./received-disks.ts";
import { type FactPorts, receivedFor } from "./start-facts.ts";

export type ImagePorts = CopyPorts & FactPorts & MeaningPorts;

/** The guest's record as a start here would use it, with the copies that a migration has brought since. */
export function recordToStart(ports: ImagePorts, guest: GuestId): StoredRecord | undefined {
  const record = meantRecord(ports, guest);
  const received = record && receivedFor(ports, record);
  if (record === undefined || received === undefined) return record;
  const expected = withReceivedDisks(record, received);
  return expected === record ? record : { ...expected, xml: withFlatCopies(record.xml, record, received) };
}

/** @param tops what this host has at the paths of the definition's disks, if the caller has just inspected them */
export function* imageObstacle(
  ports: ImagePorts,
  guest: GuestId,
  xml: string,
  tops?: readonly FoundDisk[],
): Task<CopyObstacle | undefined> {
  const outlived = yield* outlivedDiskObstacle(ports, ports.records.get(guest), xml);
  const outdated = outlived ?? (yield* outdatedDisk(ports, meantRecord(ports, guest), xml));
  return outdated ?? (yield* copyObstacle(ports, recordToStart(ports, guest), xml, tops));
}
