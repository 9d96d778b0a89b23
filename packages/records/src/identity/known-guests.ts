/**
 * The guests that a host's records tell of. Records are stored by name, so one guest can appear several times: under
 * each name that it has had, and in the list of displaced guests of its successor. The newest appearance counts.
 */
import { compareStateVersions, type GuestId, isRecordCurrent, type StateVersion, versionHost } from "@berth/claims";
import { knownPlaces } from "../former-disks.ts";
import type { DisplacedGuest } from "../record-extension.ts";
import type { RecordStore } from "../record-store.ts";
import { isSameValue } from "../same-value.ts";
import { idOf, type StateRecord, type StoredRecord } from "../state-record.ts";

type Summary = DisplacedGuest & { readonly id: string };

export interface KnownPorts {
  readonly self: string;
  readonly records: Pick<RecordStore, "get" | "withUuid" | "formerlyNamed" | "displaced">;
}

export interface KnownGuest extends StateVersion {
  readonly id: string;
  readonly uuid: string;
  /** The last name that it has had. */
  readonly name: GuestId;
  /** `displaced`: another guest has taken its name. `deleted`: its disks are gone. */
  readonly state: "present" | "removed" | "displaced" | "deleted";
  readonly disks: readonly string[];
  /** Undefined if the guest is displaced, and this host lacks its last record. */
  readonly record: StoredRecord | undefined;
  readonly summary?: DisplacedGuest;
}

/** Returns the guests that have had this name, the last one first. Some may have another name by now. */
export function guestsNamed(ports: KnownPorts, name: GuestId): readonly KnownGuest[] {
  const held = ports.records.get(name);
  const renamed = ports.records.formerlyNamed(name).map((record) => ofRecord(record));
  const seen = [...(held ? appearancesIn(ports, held) : []), ...renamed];
  return [...new Map(seen.map((each) => [each.id, latest(ports, each)])).values()];
}

/** Several guests have one UUID if it comes from a name that was used again. The newest is first. */
export function guestsOfUuid(ports: KnownPorts, uuid: string): readonly KnownGuest[] {
  const all = ports.records.withUuid(uuid).flatMap((record) => appearancesIn(ports, record));
  const sorted = all.filter((each) => each.uuid === uuid).sort(newestFirst);
  return sorted.filter(({ id }, index) => sorted.findIndex((each) => each.id === id) === index);
}

/** Returns the guest's disks, their backing images, and the disks that it has moved from. */
export function placesOf({ summary, record }: KnownGuest): readonly string[] {
  return summary ? [...summary.disks, ...summary.earlierDisks] : knownPlaces(record as StateRecord);
}

/**
 * Returns the guests that a record has displaced, the first one first. Release 0.5.0 has stored no ids, and the derived
 * one can go only to the last guest with a UUID.
 */
export function displacedOf(record: StateRecord): readonly Summary[] {
  return (record.extension?.displaced ?? []).map((summary, index, all) => {
    const isLast = ![record, ...all.slice(index + 1)].some(({ uuid }) => uuid === summary.uuid);
    return { id: `${summary.uuid}.${isLast ? "0" : `d${index}`}`, ...summary };
  });
}

function latest(ports: KnownPorts, guest: KnownGuest): KnownGuest {
  const newest = guestsOfUuid(ports, guest.uuid).find(({ id }) => id === guest.id) as KnownGuest;
  // Early releases have noted no renames, and have begun the versions anew with each.
  const areComparable = [guest, newest].some(({ summary, record }) => summary ?? record?.extension?.formerNames);
  return areComparable ? newest : guest;
}

/** The copy of a record under a new name has the version of its original. */
function newestFirst(a: KnownGuest, b: KnownGuest): number {
  const follows = (one: KnownGuest, other: KnownGuest) => Number(one.record?.extension?.renamedFrom === other.name);
  return compareStateVersions(b, a) || follows(b, a) - follows(a, b);
}

function appearancesIn(ports: KnownPorts, record: StoredRecord): readonly KnownGuest[] {
  const displaced = displacedOf(record).map((summary) => ofSummary(ports, record.guest, summary));
  return [ofRecord(record), ...displaced.toReversed()];
}

function ofRecord(record: StoredRecord): KnownGuest {
  const { guest: name, uuid, epoch, serial, host } = record;
  const off = record.extension?.off;
  const state = off === "removed" || off === "deleted" ? off : "present";
  const disks = record.disks.map(({ source }) => source.place);
  return { id: idOf(record), uuid, name, epoch, serial, host, state, disks, record };
}

function ofSummary(ports: KnownPorts, name: GuestId, summary: Summary): KnownGuest {
  const { id, uuid, host, disks, version } = summary;
  const known = { id, uuid, name, epoch: 0, serial: 0, ...version, host, disks, summary };
  const isLast = (record: StoredRecord) =>
    version === undefined
      ? host === versionHost(ports.self) && isSameValue(ofRecord(record).disks, disks)
      : idOf(record) === known.id && isRecordCurrent(record, known);
  const record = ports.records.displaced.find((each) => each.uuid === uuid && isLast(each));
  return { ...known, state: disks.length === 0 ? "deleted" : "displaced", record };
}
