/**
 * A name has one record, so a new guest displaces that of an earlier guest whose disks remain. Each host keeps its copy
 * of the earlier record aside. The new record has a summary, so that every host knows of that guest and its last version.
 */
import { type HostId, versionHost } from "@berth/claims";
import type { FoundDisk } from "../disks.ts";
import { knownPlaces } from "../former-disks.ts";
import type { DiskPorts } from "../ports.ts";
import { type DisplacedGuest, firstAndLast } from "../record-extension.ts";
import { idOf, type RecordedDisk, type StateRecord, storageOf } from "../state-record.ts";
import type { Task } from "../task.ts";
import { displacedOf, type KnownGuest } from "./known-guests.ts";

type InspectionPorts = Pick<DiskPorts, "inspectDisks"> & { readonly self: HostId };
type Successor = Pick<StateRecord, "uuid" | "disks" | "firmware" | "extension">;

/** Returns the displaced guests for the record that `host` makes after `last`. */
export function displacedBy(next: Successor, last: StateRecord | undefined, host: HostId): readonly DisplacedGuest[] {
  // Local firmware state returns from the earlier record, whoever has used its path.
  const sharedFirmware = next.firmware.flatMap(({ path, shared }) => (shared ? path : []));
  // The same path on another host is another file, unless the storage is shared.
  const isUsed = (path: string, on: HostId) =>
    sharedFirmware.includes(path) ||
    next.disks.some(({ source, shared }) => source.place === path && (shared || on === versionHost(host)));
  // A successor that starts from the same disks is that guest with another UUID.
  const continuesOn = (record: StateRecord, places = placesOf(record)) =>
    places.length === 0 || (places.every((path) => isUsed(path, record.host)) && places[0] === placesOf(next)[0]);
  // A copy of a deleted guest's record may remain under its former name, and must not count as its last.
  const isWorthKeeping = (record: StateRecord) => !continuesOn(record) || record.extension?.formerNames !== undefined;
  const added = last !== undefined && isWorthKeeping(last) ? [summaryOf(last)] : [];
  const all = [...(last === undefined ? [] : displacedOf(last)), ...added]
    .filter(({ id }) => id !== idOf(next))
    .map((each) =>
      [...each.disks, ...each.firmware].some((path) => isUsed(path, each.host))
        ? { ...each, wasUsed: true as const }
        : each,
    );
  return firstAndLast(all);
}

/** Whether a later guest has written to a file of the displaced one. */
export function wasUsed(summary: DisplacedGuest): boolean {
  return summary.wasUsed ?? (summary.version === undefined && summary.intactOn === "no host");
}

/** Versions do not order guests of different names, so the times at which they have left a file do. */
export function laterUserOf(former: KnownGuest, guests: readonly KnownGuest[]): KnownGuest | undefined {
  const leftMs = ({ record }: KnownGuest, place: string) => record?.extension?.keptMs?.[place];
  const hasUsed = (other: KnownGuest, { source: { place }, shared }: RecordedDisk) => {
    if (!former.disks.includes(place) || !(shared || other.host === former.host)) return false;
    return other.state === "present" || (leftMs(other, place) ?? 0) > (leftMs(former, place) ?? 0);
  };
  return guests.find((other) => other.id !== former.id && other.record?.disks.some((disk) => hasUsed(other, disk)));
}

function summaryOf(record: StateRecord): DisplacedGuest {
  const { uuid, epoch, serial, host, firmware } = record;
  const disks = placesOf(record);
  return {
    id: idOf(record),
    uuid,
    host,
    version: { epoch, serial },
    disks,
    earlierDisks: knownPlaces(record).filter((place) => !disks.includes(place)),
    hasStatedDisks: record.policy?.stated.includes("<disk") === true,
    firmware: firmware.map(({ path }) => path),
    intactOn: "no host",
    ...(storageOf(record).every(({ shared }) => shared) && { isShared: true }),
  };
}

function placesOf({ disks }: Successor): readonly string[] {
  return disks.map(({ source }) => source.place);
}

/** Marks the displaced guests as deleted whose image files this host finds to be gone. */
export function* remainingDisplaced(ports: InspectionPorts, record: StateRecord): Task<readonly DisplacedGuest[]> {
  const remaining: DisplacedGuest[] = [];
  for (const each of displacedOf(record)) {
    const areFiles = each.disks.every((place) => place.startsWith("/") && !place.startsWith("/dev/"));
    const sources = each.disks.map((place) => ({ type: "file", place, servers: [] }));
    const isLocalHere = !each.isShared && each.intactOn !== "any host" && each.host === versionHost(ports.self);
    const isGone = ({ status, shared }: FoundDisk) => status.is === "missing" && (shared || isLocalHere);
    remaining.push(areFiles && (yield* ports.inspectDisks(sources)).every(isGone) ? asDeleted(each) : each);
  }
  return remaining;
}

export function asDeleted(summary: DisplacedGuest): DisplacedGuest {
  return { ...summary, disks: [], earlierDisks: [], firmware: [] };
}
