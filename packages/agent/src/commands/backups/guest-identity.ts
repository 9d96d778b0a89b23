/** What a host knows of a guest without asking its hypervisor: which backups are its own, and whether it gets any. */

import type { GuestId } from "@berth/claims";
import { disksByTarget, hasEncryptedImage, leftDisks, parseXml, withGuestIdentity, writeXml } from "@berth/domain-xml";
import { promisedDefinition } from "@berth/host-policy/promised-definition";
import { type GuestPromise, guestWord } from "@berth/model";
import { tagValues } from "@berth/policy";
import type { PossibleOwner } from "@berth/records/backups/backup-owners";
import type { GuestIdentity } from "@berth/records/backups/catalog";
import type { RecordStore } from "@berth/records/record-store";
import type { StartCheck } from "@berth/records/start/start-check";
import { idOf, type StateRecord } from "@berth/records/state-record";
import { disksOf, uuidIn } from "@berth/records/written-disks";
import type { HostContext } from "../../core/host-context.ts";

export type IdentityCheck = Pick<
  StartCheck,
  "recordOf" | "meaningOf" | "isSuccessor" | "identified" | "guestsNamed" | "guestsOfUuid" | "formerGuests"
>;

export interface IdentityDependencies extends Pick<HostContext, "config" | "policy"> {
  readonly startCheck: IdentityCheck;
  readonly records: Pick<RecordStore, "get" | "guests" | "withFirmwareAt">;
}

/** Until a guest has a record, its `id` is its tag or a placeholder. */
export interface KnownGuest extends GuestIdentity, PossibleOwner {
  readonly isRecorded: boolean;
  /** The recorded definition, or the stated one of a guest that has never run. */
  readonly xml: string;
  readonly isEncrypted: boolean;
}

const known = new WeakMap<StateRecord | GuestPromise, KnownGuest | undefined>();

/** The guests that policy wants to exist, on whichever hosts. */
export function promisedGuests({ policy }: Pick<HostContext, "policy">): ReadonlyMap<GuestId, GuestPromise> {
  const { guarded, promises } = policy.inForce;
  const guests = new Map(
    [...guarded, ...promises].flatMap((each) => (each.kind === "guest" ? [[each.name, each]] : [])),
  );
  for (const [name, { state }] of guests) if (state === "delete") guests.delete(name);
  return guests;
}

/** Undefined if the guest has never run, and its promise states no definition. */
export function knownGuest(deps: IdentityDependencies, promise: GuestPromise): KnownGuest | undefined {
  const record = deps.startCheck.recordOf(promise.name);
  if (!known.has(record ?? promise)) known.set(record ?? promise, record ? ofRecord(record) : ofPromise(deps, promise));
  return known.get(record ?? promise);
}

/** Returns the guests with this UUID whose disks remain. */
export function possibleOwners(deps: IdentityDependencies, uuid: string): readonly KnownGuest[] {
  const recorded = deps.startCheck.guestsOfUuid(uuid);
  const promised = recorded.length > 0 ? [] : [...promisedGuests(deps).values()].map((each) => knownGuest(deps, each));
  return [
    ...recorded.flatMap(({ id, state, record }) =>
      state === "deleted" || record === undefined ? [] : { ...ofRecord(record), id },
    ),
    ...promised.flatMap((each) => (each?.uuid === uuid ? each : [])),
  ];
}

export function hasBackupTag({ meta }: GuestPromise, value: "off" | "plain" | "scan"): boolean {
  return tagValues(meta, "berth_backup").includes(value);
}

/** Says why the guest cannot be backed up at all. */
export function whyUnsupported(promise: GuestPromise, guest: KnownGuest | undefined): string | undefined {
  if (promise.type !== "kvm") return `only KVM guests can be backed up, and its type is ${promise.type}`;
  if (guest === undefined) return "it has never run, so it has no disk yet";
  return guest.disks.length === 0 ? "it writes to no disk" : undefined;
}

export function whyExcluded(promise: GuestPromise, guest: KnownGuest | undefined): string | undefined {
  return hasBackupTag(promise, "off")
    ? `it has the tag berth_backup=off, which \`berth set ${guestWord(promise.name)} --backup-every 24h\` removes`
    : whyUnsupported(promise, guest);
}

export function whyNotInPlain(promise: GuestPromise, isEncrypted: boolean): string | undefined {
  return isEncrypted && !hasBackupTag(promise, "plain")
    ? "it has an encrypted disk, whose backup would not be encrypted; give it the tag berth_backup=plain or berth_backup=off"
    : undefined;
}

function ofRecord(record: StateRecord): KnownGuest {
  const { uuid, xml } = record;
  const parse = parseXml(xml);
  const disks = record.disks.map(({ source: { place }, ...fingerprint }) => ({ ...fingerprint, place }));
  return {
    id: idOf(record),
    uuid,
    xml,
    disks,
    isRecorded: true,
    epoch: record.epoch,
    restoredSeries: parse.ok ? leftDisks(parse.root).flatMap(({ series }) => series ?? []) : [],
    deletedEpoch: record.extension?.deletedEpoch,
    isEncrypted: isEncrypted(xml),
  };
}

function ofPromise({ config, startCheck }: IdentityDependencies, promise: GuestPromise): KnownGuest | undefined {
  const parse = parseXml(promise.resources.spec?.xml ?? "");
  if (!parse.ok) return undefined;
  const xml = writeXml(withGuestIdentity(parse.root, startCheck.identified(promise), config.identitySeed));
  const disks = disksOf(xml).map(({ source, target }) => ({ place: source.place, target, shared: false, ids: [] }));
  const [uuid, epoch] = [uuidIn(xml), Number.POSITIVE_INFINITY];
  const id = promisedDefinition(promise).id ?? `${uuid}.unrecorded`;
  return { id, uuid, xml, disks, epoch, isRecorded: false, isEncrypted: isEncrypted(xml) };
}

function isEncrypted(xml: string): boolean {
  const parse = xml.includes("<encryption") ? parseXml(xml) : undefined;
  return parse?.ok === true && [...disksByTarget(parse.root).values()].some(hasEncryptedImage);
}
