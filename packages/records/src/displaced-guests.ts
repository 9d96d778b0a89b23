/**
 * A name has one record, so a guest with another UUID displaces that of an earlier guest whose disks remain. The new
 * record keeps a summary, by which every host recognizes a rollback to the earlier guest.
 */
import { type HostId, versionHost } from "@berth/claims";
import { guestWord } from "@berth/model";
import type { FoundDisk } from "./disks.ts";
import { knownPlaces } from "./former-disks.ts";
import type { DiskPorts, PolicyPorts, PromisedDisks } from "./ports.ts";
import { type DisplacedGuest, extended, rememberedMax } from "./record-extension.ts";
import { idOf, type StateRecord, storageOf } from "./state-record.ts";
import type { Task } from "./task.ts";

type InspectionPorts = Pick<DiskPorts, "inspectDisks"> & { readonly self: HostId };
type Successor = Pick<StateRecord, "guest" | "uuid" | "disks" | "firmware">;

/** Returns the displaced guests for the record that follows `last`. */
export function displacedBy(next: Successor, last: StateRecord | undefined): readonly DisplacedGuest[] {
  const used = [...placesOf(next), ...next.firmware.map(({ path }) => path)];
  const isUsed = (path: string) => used.includes(path);
  // A successor on the same disks is that guest with another UUID.
  const isDisplaced = last !== undefined && last.uuid !== next.uuid && !placesOf(last).every(isUsed);
  return [...(last?.extension?.displaced ?? []), ...(isDisplaced ? [summaryOf(last)] : [])]
    .filter((each) => !hasReturned(each, next))
    .map((each) => ([...each.disks, ...each.firmware].some(isUsed) ? { ...each, intactOn: "no host" as const } : each))
    .filter((_, index, { length }) => index === 0 || index > length - rememberedMax);
}

/** Returns the displaced guest whose record `next` is. */
export function returningGuest(next: Successor, last: StateRecord | undefined): DisplacedGuest | undefined {
  return last?.extension?.displaced?.findLast((each) => hasReturned(each, next));
}

/** Equal UUIDs prove nothing, because every guest of a name whose promise states no UUID gets the same one. */
function hasReturned({ uuid, disks, earlierDisks }: DisplacedGuest, next: Successor): boolean {
  const [first] = next.disks;
  // The record that precedes a first run has no disks yet.
  if (uuid !== next.uuid || first === undefined) return false;
  const { place } = first.source;
  const isItsDisk = (known: string) => known === place || (isBuiltDisk(known, next) && isBuiltDisk(place, next));
  return [...disks, ...earlierDisks].some(isItsDisk) || first.backing.some((image) => disks.includes(image));
}

function summaryOf(record: StateRecord): DisplacedGuest {
  const { uuid, host, firmware, replicas } = record;
  const isShared = [...storageOf(record), ...firmware].every(({ shared }) => shared);
  const disks = placesOf(record);
  return {
    id: idOf(record),
    uuid,
    host,
    disks,
    earlierDisks: knownPlaces(record).filter((place) => !disks.includes(place)),
    hasStatedDisks: record.policy?.stated.includes("<disk") === true,
    firmware: firmware.map(({ path }) => path),
    intactOn: replicas !== undefined ? "no host" : isShared ? "any host" : "its host",
  };
}

function placesOf({ disks }: Successor): readonly string[] {
  return disks.map(({ source }) => source.place);
}

/** Returns the displaced guests, without those whose image files this host finds to be gone. */
export function* remainingDisplaced(
  ports: InspectionPorts,
  { extension }: StateRecord,
): Task<readonly DisplacedGuest[]> {
  const remaining: DisplacedGuest[] = [];
  for (const each of extension?.displaced ?? []) {
    const areFiles = each.disks.every((place) => place.startsWith("/") && !place.startsWith("/dev/"));
    const sources = each.disks.map((place) => ({ type: "file", place, servers: [] }));
    const isLocalHere = each.intactOn !== "any host" && each.host === versionHost(ports.self);
    const isGone = ({ status, shared }: FoundDisk) => status.is === "missing" && (shared || isLocalHere);
    if (!areFiles || !(yield* ports.inspectDisks(sources)).every(isGone)) remaining.push(each);
  }
  return remaining;
}

/** Returns a deleted guest's record as its home would update it, since that host may be lost. */
export function* withRemainingDisplaced(ports: InspectionPorts, record: StateRecord): Task<StateRecord> {
  if (record.extension?.off !== "deleted" || record.extension.displaced === undefined) return record;
  return extended(record, { displaced: yield* remainingDisplaced(ports, record) });
}

/** Returns the disks of the displaced guests that a new guest with a built disk would be mistaken for. */
export function* builtPredecessorDisks(ports: InspectionPorts, record: StateRecord): Task<readonly string[]> {
  const promised = { now: { places: [], isBuilt: true }, before: undefined };
  const remaining = yield* remainingDisplaced(ports, record);
  return remaining.filter((each) => describes(promised, each, record)).flatMap(({ disks }) => disks);
}

/** Returns why the promised guest must stay off here: it is a displaced one, and policy alone does not restore it. */
export function displacementObstacle(
  ports: Pick<PolicyPorts, "promisedUuid" | "promisedDisks"> & { readonly self: HostId },
  record: StateRecord | undefined,
): string | undefined {
  if (record?.extension?.displaced === undefined) return undefined;
  const { guest } = record;
  const { displaced, off } = record.extension;
  const stated = ports.promisedUuid(guest);
  const promised = stated === record.uuid ? undefined : ports.promisedDisks(record);
  if (promised === undefined) return undefined;
  const earlier = displaced.findLast((each) => (stated ? each.uuid === stated : describes(promised, each, record)));
  if (earlier === undefined) return undefined;
  const { uuid, host, disks, firmware, intactOn } = earlier;
  // Without a stated UUID, a start takes the successor's definition or, after its deletion, blank firmware.
  const hasNoSuccessor = off === "deleted" || (record.uuid === uuid && record.disks.length === 0);
  const isOwnDefinition = stated !== undefined || (hasNoSuccessor && firmware.length === 0);
  const { places, isBuilt } = promised.now;
  if (isOwnDefinition && disks.every((disk) => places.includes(disk) || (isBuilt && isBuiltDisk(disk, record)))) {
    if (intactOn === "any host") return undefined;
    if (intactOn === "its host")
      return host === versionHost(ports.self)
        ? undefined
        : `another guest has had its name, and its data is on ${host}`;
  }
  const name = guestWord(guest);
  return `another guest has had its name since it last wrote ${disks.join(", ")}; run \`berth delete ${name}\`, define and start replaced/${uuid}/recorded-domain.xml of Berth's state directory on ${host} with virsh, and run \`berth import ${name} --push\``;
}

/** Only the first disk counts, because a successor may be given a kept disk as a further one. */
function describes(
  { now, before }: Omit<PromisedDisks, "planned">,
  earlier: DisplacedGuest,
  record: StateRecord,
): boolean {
  const ranOn = record.disks.slice(0, 1).filter(({ source }) => !record.extension?.unopened?.includes(source.place));
  const own = ranOn.flatMap(({ source, backing }) => [source.place, ...backing]);
  // A clone's disk may have the very path that the earlier guest has moved from.
  const known = [...earlier.disks.filter((place) => !own.includes(place)), ...earlier.earlierDisks];
  if (now.isBuilt) return known.some((place) => isBuiltDisk(place, record));
  const [first] = now.places;
  // A promise that names no disk is not the successor's if that one has named some.
  return first === undefined ? !earlier.hasStatedDisks && (before?.places.length ?? 0) > 0 : known.includes(first);
}

function isBuiltDisk(place: string, { guest }: Successor): boolean {
  return place.endsWith(`/${guest}.qcow2`);
}
