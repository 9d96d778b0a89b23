/**
 * A removed guest keeps its record for as long as its disks exist, so that a rollback can bring it back. Records are
 * stored by name, so a new guest of that name would find this record too.
 */
import { type FormerGuest, type HostId, versionHost } from "@berth/claims";
import { leftDisks, parseXml } from "@berth/domain-xml";
import type { PolicyPorts, PromisedDisks } from "./ports.ts";
import { type StateRecord, storageOf } from "./state-record.ts";

/** Returns a removed guest's disk that would keep the new guest of its name from starting on its own disks alone. */
export function inheritedDisk(
  ports: Pick<PolicyPorts, "promisedUuid" | "promisedDisks">,
  record: StateRecord | undefined,
): string | undefined {
  // A UUID in policy already says whose the record is.
  if (record?.extension?.off !== "removed" || ports.promisedUuid(record.guest) !== undefined) return undefined;
  const promised = ports.promisedDisks(record);
  if (promised === undefined || describesGuestOf(record, promised)) return undefined;
  // Only a new definition gets a built disk, so the recorded one would leave such a guest without its own.
  return record.disks
    .map(({ source }) => source.place)
    .find((place) => promised.now.isBuilt || promised.planned.includes(place));
}

/**
 * Returns how the record's guest has ended, for a host that has not followed that in its policy. A record with disks
 * does not tell a deletion from a dropped promise. It counts only where a running domain cannot be an outdated copy,
 * because the domain would be adopted.
 * @param domainUuid the UUID of this host's domain of that name
 */
export function formerGuest(record: StateRecord, self: HostId, domainUuid = record.uuid): FormerGuest | undefined {
  const { guest, uuid, host, firmware, extension } = record;
  if (extension?.off === "deleted") return { guest, ending: "deletion" };
  if (extension?.off !== "removed") return undefined;
  const isCurrent = host === versionHost(self) || [...storageOf(record), ...firmware].every(({ shared }) => shared);
  return isCurrent || domainUuid !== uuid ? { guest, ending: "abandonment" } : undefined;
}

/** Whether the record has disks on which the promised guest would continue. */
export function hasRecordedDisks(
  record: Pick<StateRecord, "uuid" | "disks" | "extension"> | undefined,
  promisedUuid: string | undefined,
): boolean {
  return record !== undefined && storageOf(record).length > 0 && record.uuid === (promisedUuid ?? record.uuid);
}

/** Returns the recorded guest's disks, their backing images, and the disks that it has moved from. */
export function knownPlaces(record: StateRecord): readonly string[] {
  return [...record.disks.flatMap(({ source, backing }) => [source.place, ...backing]), ...leftPlaces(record)];
}

/** Returns the disks that a move to a pool or a restore has left. */
export function leftPlaces({ xml }: StateRecord): readonly string[] {
  const parse = parseXml(xml);
  return (parse.ok ? leftDisks(parse.root) : []).map(({ source }) => source.replace(/^\w+:\/\/[^/]*\//, ""));
}

/** Whether the promise names a disk that the recorded guest has had, or leaves all disks to its definition. */
function describesGuestOf(record: StateRecord, { now, before }: PromisedDisks): boolean {
  const known = [...knownPlaces(record), ...(before?.places ?? [])];
  if (now.places.some((place) => known.includes(place))) return true;
  if (!now.isBuilt) return now.places.length === 0;
  // The directory of a built disk is a setting of the host, and may have changed.
  return before?.isBuilt === true || known.some((place) => place.endsWith(`/${record.guest}.qcow2`));
}
