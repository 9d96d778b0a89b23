/** A removed guest keeps its record for as long as its disks exist, so that a rollback can bring it back. */

import { type FormerGuest, type HostId, versionHost } from "@berth/claims";
import { leftDisks, parseXml } from "@berth/domain-xml";
import { type StateRecord, storageOf } from "./state-record.ts";
import { chainOf } from "./written-disks.ts";

/**
 * Returns how the record's guest has ended, for a host that has not followed that in its policy. A record with disks
 * does not tell a deletion from a dropped promise. It counts only where a running domain cannot be an outdated copy,
 * because the domain would be adopted.
 * @param domainUuid the UUID of this host's domain of that name
 * @param wasRenamed whether the guest has a record under a later name
 */
export function formerGuest(
  record: StateRecord,
  self: HostId,
  domainUuid = record.uuid,
  wasRenamed = false,
): FormerGuest | undefined {
  const { guest, uuid, host, firmware, extension } = record;
  if (extension?.off === "deleted") return { guest, ending: "deletion" };
  if (wasRenamed && domainUuid !== uuid) return { guest, ending: "abandonment" };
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
  const present = record.disks.flatMap(chainOf);
  return [...new Set([...present, ...leftPlaces(record), ...(record.extension?.formerDisks ?? [])])];
}

/** Returns the disks that a move to a pool or a restore has left. */
export function leftPlaces({ xml }: Pick<StateRecord, "xml">): readonly string[] {
  const parse = parseXml(xml);
  return (parse.ok ? leftDisks(parse.root) : []).map(({ source }) => source.replace(/^\w+:\/\/[^/]*\//, ""));
}
