/**
 * Decides which guest a promise means. This is the only place that looks at names, UUIDs and disks for that; all other
 * code compares ids. The evidence counts in this order: the tag `berth_id`, a stated UUID, a domain that was renamed on
 * this host, and the promise's first disk.
 */
import type { GuestId } from "@berth/claims";
import { guestUuid } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import type { PolicyPorts } from "../ports.ts";
import { idOf, type StateRecord } from "../state-record.ts";
import { guestsNamed, guestsOfUuid, type KnownGuest, type KnownPorts, placesOf } from "./known-guests.ts";

export interface MeaningPorts extends KnownPorts, PolicyPorts {}

export type Meaning =
  | { readonly is: "known"; readonly guest: KnownGuest }
  /** `uuid` is set if a renamed guest has had the name, and may have the UUID and MAC addresses that derive from it. */
  | { readonly is: "new"; readonly uuid?: string | undefined }
  | { readonly is: "refused"; readonly why: string };

export function meaningOf(ports: MeaningPorts, name: GuestId): Meaning {
  const named = guestsNamed(ports, name);
  const [id, uuid] = [ports.promisedId(name), ports.promisedUuid(name)];
  const isPromised = (ports.wantedState(name) ?? "removed") !== "removed";
  const found =
    id !== undefined
      ? byId(ports, id, uuid as string)
      : uuid !== undefined
        ? byUuid(ports, name, uuid)
        : isPromised
          ? (byRenamedDomain(ports, name) ?? byDisks(ports, name, named))
          : ownRecord(ports, name, named);
  if (found === undefined || found.state === "deleted") return newGuest(ports, name, named);
  if (found.name === name || !isTaken(ports, name, found)) return { is: "known", guest: found };
  // A stated UUID renames a guest that is promised as down, as it always has.
  if (id === undefined && ports.wantedState(found.name) === "down") return { is: "known", guest: found };
  const remedy = id === undefined ? "give it another one" : "remove its tag berth_id to make it a new guest";
  return { is: "refused", why: `it has the ${id === undefined ? "UUID" : "id"} of ${found.name}; ${remedy}` };
}

/** Returns the name's record if that is of the guest which the promise means. */
export function meantRecord(ports: MeaningPorts, name: GuestId) {
  const held = ports.records.get(name);
  if (held === undefined) return undefined;
  if (isUndisputed(ports, held)) return held;
  const meaning = meaningOf(ports, name);
  return meaning.is === "known" && meaning.guest.id === idOf(held) && held.extension?.off !== "deleted"
    ? held
    : undefined;
}

/** Returns the guests of these names that no promise means. */
export function formerGuests(ports: MeaningPorts, names: readonly GuestId[]): readonly KnownGuest[] {
  const isMeantBy = (name: GuestId, { id }: KnownGuest) => {
    const meaning = ports.wantedState(name) === "removed" ? undefined : meaningOf(ports, name);
    return meaning?.is === "known" && meaning.guest.id === id;
  };
  const namesOf = (uuid: string) => [
    ...ports.records.withUuid(uuid).map(({ guest }) => guest),
    ...ports.guestsWithUuid(uuid),
  ];
  return names
    .flatMap((name) => guestsNamed(ports, name).filter((each) => each.name === name))
    .filter((each) => !namesOf(each.uuid).some((name) => isMeantBy(name, each)));
}

/** Spares the usual guest, which is asked for very often, the search through all evidence. */
function isUndisputed(ports: MeaningPorts, held: StateRecord): boolean {
  const { guest, uuid, extension } = held;
  if (extension?.off === "removed" || extension?.off === "deleted" || extension?.displaced !== undefined) return false;
  if (ports.records.withUuid(uuid).length > 1 || ports.records.formerlyNamed(guest).length > 0) return false;
  const id = ports.promisedId(guest);
  return id === undefined
    ? (ports.promisedUuid(guest) ?? ports.definedUuid(guest) ?? uuid) === uuid
    : answersTo(idOf(held), id);
}

/** A guest's first record extends the tag of its promise to an id. */
export function answersTo(id: string, tag: string): boolean {
  return id === tag || id.startsWith(`${tag}.`);
}

/** A name that policy does not promise stands for its last guest. */
function ownRecord(ports: MeaningPorts, name: GuestId, named: readonly KnownGuest[]): KnownGuest | undefined {
  return ports.records.get(name) !== undefined && named[0]?.name === name ? named[0] : undefined;
}

function byId(ports: MeaningPorts, tag: string, uuid: string): KnownGuest | undefined {
  const guests = guestsOfUuid(ports, uuid).filter(({ id, state }) => answersTo(id, tag) && state !== "deleted");
  return guests.find(({ id }) => id === tag) ?? guests[0];
}

function byUuid(ports: MeaningPorts, name: GuestId, uuid: string): KnownGuest | undefined {
  const guests = guestsOfUuid(ports, uuid).filter(({ state }) => state !== "deleted");
  const own = guests.find((each) => each.name === name && each.state !== "displaced");
  return (guests.length > 1 && guests.find((each) => hasFirstDisk(ports, name, each))) || own || guests[0];
}

/** After `virsh domrename`, only the guest's last host has a domain with the new name and the old UUID. */
function byRenamedDomain(ports: MeaningPorts, name: GuestId): KnownGuest | undefined {
  const uuid = ports.definedUuid(name);
  if (uuid === undefined || uuid === ports.records.get(name)?.uuid) return undefined;
  return guestsOfUuid(ports, uuid).find((each) => {
    if (each.name === name || each.state === "deleted") return false;
    // Another host may still have the guest's domain under a name that it has left.
    const isLeftover = each.record === undefined || each.record.extension?.formerNames?.includes(name);
    return !isTaken(ports, name, each) || (!isLeftover && ports.wantedState(each.name) === "down");
  });
}

function byDisks(ports: MeaningPorts, name: GuestId, named: readonly KnownGuest[]): KnownGuest | undefined {
  const free = named.filter((each) => each.state !== "deleted" && (each.name === name || !isTaken(ports, name, each)));
  const [last] = free;
  if (last === undefined || (free.length === 1 && last.name === name && last.state === "present")) return last;
  const promised = promisedDisks(ports, name, last);
  if (promised === undefined) return last;
  const namesNoDisk = promised.now.builtFile === undefined && promised.now.places.length === 0;
  // A promise that names no disk is that of the last guest whose promise has named none either.
  if (namesNoDisk) return free.find((each) => !hasStatedDisks(ports, name, each)) ?? last;
  // A clone's disk may have the very path that an earlier guest has moved from.
  const found =
    free.find((each) => hasFirstDisk(ports, name, each, ranOn(each))) ??
    free.find((each) => hasFirstDisk(ports, name, each));
  if (found !== undefined || (last.name === name && last.state === "present")) return found ?? last;
  // Release 0.5.0 has not recorded the built disk that a guest has left by a block copy.
  const wasBuilt = last.state === "removed" && promised.before?.isBuilt && last.record?.extension?.id === undefined;
  return promised.now.builtFile !== undefined && wasBuilt ? last : undefined;
}

/** Whether policy promises the guest under its own name, which is not `name`. */
function isTaken(ports: MeaningPorts, name: GuestId, guest: KnownGuest): boolean {
  if (guest.name === name || (ports.wantedState(guest.name) ?? "removed") === "removed") return false;
  const [id, uuid] = [ports.promisedId(guest.name), ports.promisedUuid(guest.name)];
  if (id !== undefined) return answersTo(guest.id, id);
  if (uuid !== undefined) return uuid === guest.uuid;
  return guest.state === "present" || hasFirstDisk(ports, guest.name, guest);
}

function promisedDisks(ports: MeaningPorts, name: GuestId, { record, name: last }: KnownGuest) {
  return ports.promisedDisks(name, record ?? (ports.records.get(last) as StateRecord));
}

/** Only the first disk counts, because a successor may be given a kept disk as a further one. */
function hasFirstDisk(ports: MeaningPorts, name: GuestId, guest: KnownGuest, among?: readonly string[]): boolean {
  const promised = promisedDisks(ports, name, guest);
  if (promised === undefined) return false;
  const { builtFile, places } = promised.now;
  const known = among ?? [...placesOf(guest), ...((guest.record && promised.before?.places) ?? [])];
  // The directory of a built disk is a setting of the host, and may have changed.
  return known.some((place) => (builtFile === undefined ? place === places[0] : place.endsWith(`/${builtFile}`)));
}

function ranOn({ record, disks }: KnownGuest): readonly string[] {
  const [first] = record?.disks ?? [];
  if (first === undefined) return disks.slice(0, 1);
  return record?.extension?.unopened?.includes(first.source.place) ? [] : [first.source.place, ...first.backing];
}

function hasStatedDisks(ports: MeaningPorts, name: GuestId, guest: KnownGuest): boolean {
  return guest.summary?.hasStatedDisks ?? (promisedDisks(ports, name, guest)?.before?.places.length ?? 0) > 0;
}

function newGuest(ports: MeaningPorts, name: GuestId, named: readonly KnownGuest[]): Meaning {
  const living = named.filter(({ state }) => state !== "deleted");
  const renamed = living.find((each) => each.name !== name);
  // A definition that states a kept disk does so on purpose. A built disk gets its path from the name alone.
  const owner = living.find(
    (each) =>
      (isTaken(ports, name, each) || promisedDisks(ports, name, each)?.now.builtFile !== undefined) &&
      hasFirstDisk(ports, name, each, each.disks),
  );
  if (owner === undefined) return { is: "new", uuid: renamed && guestUuid(name, renamed.id) };
  const whose = owner.name === name ? "an earlier guest of this name" : `${owner.name}, which has had this name`;
  const remedy = `give it another disk, or start it on that one with \`berth accept-data ${guestWord(name)}\``;
  return { is: "refused", why: `it would start on ${owner.disks[0]}, the disk of ${whose}; ${remedy}` };
}
