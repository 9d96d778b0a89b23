/** Checks a start against the guest's state record, for the agent, manual starts and the readiness check alike. */

import {
  endsWith,
  type GuestId,
  type HostId,
  isRecordCurrent,
  type StateVersion,
  type SwitchBarrier,
  switchBarrierSuffix,
  versionHost,
} from "@berth/claims";
import type { Identified } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { guestsNamed, guestsOfUuid, type KnownGuest } from "../identity/known-guests.ts";
import { formerGuests, type Meaning, meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import { hasRequiredRecord } from "../identity/required-record.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import { Refusal } from "../refusal.ts";
import { type ShareObstacle, shareObstacle } from "../shares.ts";
import type { StateRecord, StoredRecord } from "../state-record.ts";
import { storageOf } from "../state-record.ts";
import { attempt, type Task, unwrap } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { type AddedDiskObstacle, addedDiskObstacle, withheldDisk } from "./added-disks.ts";
import type { BaseObstacle } from "./base-check.ts";
import { baseOfAnother, type DependentPorts, isFormerDiskOfAnother } from "./base-of-another.ts";
import { type ChainPorts, checkChain, isAboveRecord, isBarrier, type Overlay } from "./chain-check.ts";
import { dataFault, dataObstacle, type StartFacts } from "./data-check.ts";
import { type DiskMoves, diskMoves } from "./disk-moves.ts";
import { commandObstacle, type DiskUse } from "./disk-uses.ts";
import { type FormerOverlay, formerOverlayOn } from "./former-bases.ts";
import { identityObstacle } from "./identity-check.ts";
import { imageObstacle, recordToStart } from "./image-check.ts";
import { type LeftoverPorts, type Leftovers, leftoversOf } from "./leftovers.ts";
import { type MetadataPorts, metadataObstacle } from "./metadata-check.ts";
import { outdatedCopy } from "./outdated-copy.ts";
import { withFlatCopies } from "./received-disks.ts";
import { awaitHome, awaitRecords, type WaitPorts } from "./record-waits.ts";
import { type FactPorts, gatherFacts, receivedFor, type Subject } from "./start-facts.ts";
import { isInForce, switchObstacle } from "./switch-check.ts";

export interface StartCheckPorts
  extends WaitPorts,
    MetadataPorts,
    Pick<BasePorts, "guest">,
    ChainPorts,
    FactPorts,
    Pick<DiskPorts, "readImage">,
    LeftoverPorts {
  readonly records: WaitPorts["records"] &
    ChainPorts["records"] &
    MetadataPorts["records"] &
    LeftoverPorts["records"] &
    DependentPorts["records"];

  readonly localStates: { obstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string>> };

  /** The definition that policy states for the guest, if any. */
  statedXml(guest: GuestId): string | undefined;
  isDisposable(guest: GuestId): boolean;

  /** Absent where no dead-man can see a guest's disks. */
  readonly barriers?: {
    /** Returns the barriers beside the record's images, by image. One that cannot be read is undefined. */
    read(record: StateRecord): Task<ReadonlyMap<string, SwitchBarrier | undefined>>;
    remove(image: string): Task;
  };

  /** An operator has accepted other data, so the guest's readiness may have changed. */
  onAccepted(guest: GuestId): void;
}

/** Makes a definition's disks available, since an inactive volume cannot be inspected. */
export type Acquire = (xml: string) => Task;

export interface DataObstacle {
  readonly why: string;
  /** The disk, backing image or shared directory that `why` is about. */
  readonly source?: string | undefined;
  /** Whether the storage did not respond, so that the data may still be there. */
  readonly isUnknown: boolean;
  /** Set if the data is in a shared directory, which a live migration does not copy. */
  readonly isShare?: true;
}

export interface StartVerdict {
  /** Why the start would not use the state that the guest last wrote. */
  readonly obstacle?: string | undefined;
  readonly facts?: StartFacts;
  readonly overlays?: readonly Overlay[];
  /** Set if the guest can start without the disk that the obstacle is about, so that nobody need accept other data. */
  readonly remedy?: string;
  /** The start would write to another guest's data, which is not disposable even if this guest's is. */
  readonly harmsAnother?: boolean;
  /** No permission that an operator has given waives the obstacle. */
  readonly isFinal?: boolean;
}

/** An operator's permission to start from other data. The next start consumes it. */
interface Acceptance {
  readonly operator: string;
  readonly usesOverlay: boolean;
  readonly untilMs: number;
}

/** A definition on which a start has found an incomplete image, with the texts from which it was made. */
interface RefusedDefinition {
  readonly xml: string;
  readonly recorded: string | undefined;
  readonly stated: string | undefined;
  readonly untilMs: number;
}

/** Lifetime of an unused permission, since the circumstances for which it was given may change. */
const acceptanceMs = 10 * 60_000;
/** For this long after a refused start, the readiness check also reads directories for overlays, or images' tables. */
const refusalWatchMs = 10 * 60_000;

export class StartCheck {
  /** The barrier of each revert that libvirt is executing. Its start, which counts as a manual one, passes it. */
  readonly reverting = new Map<GuestId, string>();
  readonly #ports: StartCheckPorts;
  readonly #accepted = new Map<GuestId, Acceptance>();
  /** Until when the readiness check looks for overlays and barriers of a guest, because a start here has found one. */
  readonly #overlaidUntilMs = new Map<GuestId, number>();
  readonly #refused = new Map<GuestId, RefusedDefinition>();
  /** The starts, by their `acquire`, that may have activated disks themselves. */
  readonly #begun = new WeakSet<Acquire>();

  constructor(ports: StartCheckPorts) {
    this.#ports = ports;
  }

  /** Undefined if the guest never ran, or if the record belongs to an earlier guest of that name. */
  recordOf(guest: GuestId): StoredRecord | undefined {
    return meantRecord(this.#ports, guest);
  }

  /** The record of the promised guest, even if that is still under another name or displaced. */
  recordToClaim(guest: GuestId): StoredRecord | undefined {
    const own = this.recordOf(guest);
    const meaning = own === undefined ? this.meaningOf(guest) : undefined;
    return meaning?.is === "known" ? meaning.guest.record : own;
  }

  meaningOf(guest: GuestId): Meaning {
    return meaningOf(this.#ports, guest);
  }

  guestsNamed(name: GuestId): readonly KnownGuest[] {
    return guestsNamed(this.#ports, name);
  }

  guestsOfUuid(uuid: string): readonly KnownGuest[] {
    return guestsOfUuid(this.#ports, uuid);
  }

  formerGuests(): readonly KnownGuest[] {
    return formerGuests(this.#ports, this.#ports.records.guests);
  }

  /** Returns the promise from which a new guest's first definition is built. */
  identified<Promise extends Identified>(promise: Promise): Promise {
    const isOpen = this.#ports.promisedUuid(promise.name) === undefined && this.isSuccessor(promise.name);
    const meaning = isOpen ? this.meaningOf(promise.name) : undefined;
    return meaning?.is === "new" && meaning.uuid !== undefined ? { ...promise, id: meaning.uuid } : promise;
  }

  /** Whether the promise is for a new guest, although another has had its name. */
  isSuccessor(guest: GuestId): boolean {
    const { records } = this.#ports;
    const isUsed = records.get(guest) !== undefined || records.formerlyNamed(guest).length > 0;
    return isUsed && this.recordOf(guest) === undefined && this.meaningOf(guest).is === "new";
  }

  /** The host that has recorded the guest while it was kept off. Undefined once the guest has run again. */
  homeOf(guest: GuestId): HostId | undefined {
    const record = this.recordOf(guest);
    return record?.extension?.off && record.host;
  }

  /** Whether the guest's record names a disk that is known to be neither shared nor replicated. */
  hasLocalDisk(guest: GuestId): boolean {
    const record = this.recordOf(guest);
    return record !== undefined && storageOf(record).some(({ shared, ids }) => !shared && ids.length > 0);
  }

  leftovers(guest: GuestId): Leftovers {
    return leftoversOf(this.#ports, guest);
  }

  awaitHome(guest: GuestId): Task {
    return awaitHome(this.#ports, guest, () => this.recordOf(guest));
  }

  /** Checks the backing images for a live migration, or those of an earlier record to which the guest is to return. */
  *baseObstacles(guest: GuestId, record = this.recordOf(guest)): Task<readonly BaseObstacle[]> {
    return record?.extension?.bases === undefined
      ? []
      : ((yield* gatherFacts(this.#ports, [{ record }]))[0]?.bases ?? []);
  }

  /** Checks the guest's shared directories for the readiness check and for live migrations. */
  *shareObstacle(guest: GuestId): Task<ShareObstacle | undefined> {
    const record = this.waiver(guest) === undefined ? this.recordOf(guest) : undefined;
    return record && (yield* shareObstacle(this.#ports, record));
  }

  accept(guest: GuestId, operator: string, usesOverlay: boolean): void {
    this.#accepted.set(guest, { operator, usesOverlay, untilMs: this.#ports.nowMs() + acceptanceMs });
    this.#ports.onAccepted(guest);
  }

  acceptanceOf(guest: GuestId): Acceptance | undefined {
    const acceptance = this.#accepted.get(guest);
    return acceptance !== undefined && acceptance.untilMs > this.#ports.nowMs() ? acceptance : undefined;
  }

  onStarted(guest: GuestId): void {
    this.#accepted.delete(guest);
    this.#overlaidUntilMs.delete(guest);
    this.#refused.delete(guest);
  }

  /** Warns if a new policy describes an earlier guest of a running one's name, since no start reveals that. */
  checkRunning(guest: GuestId): void {
    const ports = this.#ports;
    const isUnmeant = ports.records.get(guest) !== undefined && this.recordOf(guest) === undefined;
    if (!isUnmeant || ports.wantedState(guest) !== "running" || this.meaningOf(guest).is === "new") return;
    const text = `the running ${guest} is not the guest that policy describes, which starts only once that one is off`;
    ports.log({ level: "warning", code: "DEFINITION", guest, text });
  }

  onDeleted(guest: GuestId): void {
    if (endsWith("accepted data", "deletion")) this.#accepted.delete(guest);
  }

  /** Returns why the guest may start from data other than what it last wrote, or undefined if it may not. */
  waiver(guest: GuestId): string | undefined {
    if (this.#ports.isDisposable(guest)) return "its data is disposable";
    const acceptance = this.acceptanceOf(guest);
    return acceptance && `${acceptance.operator} accepted other data`;
  }

  awaitsRestore(guest: GuestId, required: StateVersion | undefined): boolean {
    return this.recordOf(guest)?.applied === false || !isRecordCurrent(this.#ports.records.get(guest), required);
  }

  /** Enforces a verdict. A waived obstacle is only logged. @throws Refusal if the obstacle is not waived */
  enforce(guest: GuestId, { obstacle, overlays = [], remedy, harmsAnother, isFinal }: StartVerdict): void {
    if (obstacle === undefined) return;
    const { self } = this.#ports;
    const waiver = harmsAnother && this.acceptanceOf(guest) === undefined ? undefined : this.waiver(guest);
    if (waiver === undefined || isFinal || overlays.some(isBarrier)) {
      if (remedy !== undefined) throw new Refusal(`${obstacle}; ${remedy}`);
      if (overlays.length > 0) this.#overlaidUntilMs.set(guest, this.#ports.nowMs() + refusalWatchMs);
      if (overlays.some(isBarrier)) throw new Refusal(`${obstacle}; see \`berth get jobs\``);
      // A peer may have a newer record, which the previous owner sent but never got into the register.
      this.#ports.recordExchange.request([guest]);
      const command = `berth accept-data ${guestWord(guest)}${overlays.length > 0 ? " --overlay" : ""}`;
      throw new Refusal(`${obstacle}; \`${command}\` on ${self} starts it with the data there`);
    }
    const text = `${guest} starts on ${self} without the state it last wrote, because ${waiver}: ${obstacle}`;
    this.#ports.log({ level: "warning", code: "GUEST_OTHER_DATA", guest, text });
  }

  awaitRecords(required: ReadonlyMap<GuestId, StateVersion | undefined>): Task<ReadonlyMap<GuestId, string>> {
    return awaitRecords(this.#ports, required);
  }

  /** The newest required version that a start here would satisfy. Undefined if it would satisfy any. */
  heldVersion(guest: GuestId): StateVersion | undefined {
    if (this.waiver(guest) !== undefined) return undefined;
    const [held, required] = [this.#ports.records.get(guest), this.#ports.guest(guest)?.requiredRecord];
    const isMet = !isRecordCurrent(held, required) && hasRequiredRecord(this.#ports, guest, required);
    const { epoch = 0, serial = 0, host = "" } = (isMet ? required : held) ?? {};
    return { epoch, serial, host };
  }

  /** Returns the guests' data obstacles for the readiness check. Costs one child process per mount. */
  *dataObstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, DataObstacle>> {
    const records = guests.flatMap((guest) => (this.waiver(guest) === undefined && this.recordOf(guest)) || []);
    const recorded = yield* gatherFacts(
      this.#ports,
      records.map((record) => ({ record })),
    );
    const blocked = recorded.filter((facts) => dataObstacle({ ...facts, isForecast: true }) !== undefined);
    const moved = yield* gatherFacts(
      this.#ports,
      blocked.flatMap(({ record }) => {
        const moves = this.#movesOf(record, record.xml);
        return moves === undefined ? [] : [{ record, moves }];
      }),
    );
    const decisive = new Map([...blocked, ...moved].map((facts) => [facts.record.guest, facts]));
    const obstacles = new Map<GuestId, DataObstacle>(
      [...decisive].flatMap(([guest, facts]) => {
        const fault = dataFault({ ...facts, isForecast: true });
        const isUnknown = facts.disks.some(({ status }) => status.is === "unknown") || fault?.isUnknown === true;
        return fault === undefined ? [] : [[guest, { ...fault, isUnknown }]];
      }),
    );
    for (const record of records) {
      const { guest } = record;
      const share = yield* this.shareObstacle(guest);
      if (share !== undefined && !(share.isUnknown && obstacles.has(guest))) obstacles.set(guest, share);
      const why = outdatedCopy(record, record.xml);
      if (why !== undefined) obstacles.set(guest, { why, isUnknown: false });
    }
    const unrecorded = guests.filter((each) => this.waiver(each) === undefined && this.recordOf(each) === undefined);
    for (const [guest, why] of yield* this.#stateElsewhere(unrecorded)) obstacles.set(guest, { why, isUnknown: false });
    for (const guest of guests) {
      const why = this.#identityObstacle(guest, true);
      if (why !== undefined) obstacles.set(guest, { why, isUnknown: false });
    }
    // Skip the metadata check on the owner: it may be activating the disks now, and its start has made that check.
    for (const guest of guests) {
      const why = obstacles.has(guest) ? undefined : this.#metadataObstacle(guest);
      if (why !== undefined && this.#ports.guest(guest)?.owned !== true)
        obstacles.set(guest, { why, isUnknown: false });
    }
    for (const { record, starting } of recorded) {
      if (obstacles.has(record.guest) || record.extension?.off !== undefined) continue;
      const withheld = yield* withheldDisk(this.#ports, record, record.xml, starting);
      if (withheld) obstacles.set(record.guest, { why: `${withheld.why}; ${withheld.remedy}`, isUnknown: false });
    }
    const rewritten = [...recorded, ...moved].filter(({ hasRewrittenImage }) => hasRewrittenImage);
    const suspects = new Map(rewritten.map(({ record, moves }) => [record.guest, moves?.xml ?? record.xml]));
    for (const guest of guests) {
      const xml = obstacles.has(guest) ? undefined : (this.#refusedXml(guest) ?? suspects.get(guest));
      const obstacle = xml === undefined ? undefined : yield* imageObstacle(this.#ports, guest, xml);
      if (obstacle === undefined) continue;
      // No host tries a start then, so no refusal would name the remedy for a disk that was shrunk on purpose.
      const remedy = obstacle.isUnknown ? "" : `, or run \`berth accept-data ${guestWord(guest)}\``;
      obstacles.set(guest, { ...obstacle, why: obstacle.why + remedy });
    }
    // Report overlays, or the hosts may pass the guest around and never reach the one whose definition names them.
    for (const record of records) {
      const { guest, xml } = record;
      if (obstacles.has(guest) || (this.#overlaidUntilMs.get(guest) ?? 0) <= this.#ports.nowMs()) continue;
      const { obstacle, overlays = [] } = yield* checkChain(this.#ports, guest, this.recordOf(guest), xml);
      if (obstacle !== undefined && overlays.length > 0) obstacles.set(guest, { why: obstacle, isUnknown: false });
      // The record's author starts from its own definition, which may have the new image.
      else if (record.host !== versionHost(this.#ports.self)) {
        const why = yield* this.#switchObstacle(record, xml);
        if (why !== undefined)
          obstacles.set(guest, { why: `${why}; see \`berth accept-data --help\``, isUnknown: false });
      }
    }
    return obstacles;
  }

  /** Applies even if the guest's data is disposable, because the disk is another guest's. */
  #identityObstacle(guest: GuestId, isForecast: boolean): string | undefined {
    if (this.acceptanceOf(guest) !== undefined || this.recordOf(guest) !== undefined) return undefined;
    const meaning = this.meaningOf(guest);
    // Without a record, only the guest's own data is at stake.
    return meaning.is === "known" && this.#ports.isDisposable(guest)
      ? undefined
      : identityObstacle(guest, meaning, isForecast);
  }

  #checkMetadata(guest: GuestId, xml: string | undefined, acquire: Acquire): void {
    const obstacle = this.#begun.has(acquire) ? undefined : this.#metadataObstacle(guest, xml);
    this.#begun.add(acquire);
    if (obstacle !== undefined)
      throw new Refusal(
        `${obstacle}; once it is inactive on all other hosts and was activated again here, run \`berth accept-data ${guestWord(guest)}\``,
      );
  }

  /** Checks for stale metadata even if the guest's data is disposable, because other guests may share the metadata. */
  #metadataObstacle(guest: GuestId, xml?: string): string | undefined {
    if (this.acceptanceOf(guest) !== undefined) return undefined;
    const record = this.recordOf(guest);
    const definition = xml ?? (record === undefined ? this.#ports.statedXml(guest) : undefined);
    return metadataObstacle(this.#ports, record, [
      ...(record?.disks ?? []),
      ...(definition?.includes("<disk") ? disksOf(definition) : []),
    ]);
  }

  /**
   * Checks that this host has the state that the guest last wrote.
   *
   * @param required the version that the guest's register names
   * @param xml the definition to start. @default the recorded one
   * @param appliesPolicy whether policy is applied before the start, so that a disk may be at the path that it names
   */
  *checkData(
    guest: GuestId,
    required: StateVersion | undefined,
    xml: string | undefined,
    acquire: Acquire,
    appliesPolicy = false,
  ): Task<StartVerdict> {
    const stale = (yield* this.awaitRecords(new Map([[guest, required]]))).get(guest);
    const unidentified = this.#identityObstacle(guest, false);
    if (unidentified !== undefined) throw new Refusal(stale ?? unidentified);
    const record = this.recordOf(guest);
    this.#checkMetadata(guest, xml, acquire);
    if (record === undefined) return { obstacle: stale ?? (yield* this.#stateElsewhere([guest])).get(guest) };
    // A waived start restores an outdated record too, so it needs the facts.
    if (stale !== undefined && this.waiver(guest) === undefined) return { obstacle: stale };
    const starting = xml ?? record.xml;
    const moves = appliesPolicy ? this.#movesOf(record, starting) : undefined;
    const recorded = yield* attempt(this.#inspect({ record }, starting, acquire));
    const isMoved = moves !== undefined && (!recorded.ok || dataObstacle(recorded.value) !== undefined);
    const facts = isMoved ? yield* this.#inspect({ record, moves }, starting, acquire) : unwrap(recorded);
    const obstacle = stale ?? dataObstacle(facts) ?? (yield* shareObstacle(this.#ports, record, starting))?.why;
    return { obstacle, facts };
  }

  /** Returns `xml` without the backing images of disks that a migration has copied here since the last record. */
  flattened(guest: GuestId, xml: string): string {
    const record = this.recordOf(guest);
    return record === undefined ? xml : withFlatCopies(xml, record, receivedFor(this.#ports, record));
  }

  recordToStart(guest: GuestId): StoredRecord | undefined {
    return recordToStart(this.#ports, guest);
  }

  /**
   * Checks the images of the final definition: none may have a newer overlay, or be an incomplete copy.
   * @param passed the barrier of the revert that this start belongs to
   */
  *checkChain(guest: GuestId, xml: string, passed?: string): Task<StartVerdict> {
    const [ports, record] = [this.#ports, this.recordOf(guest)];
    const { inspected, ...verdict } = yield* checkChain(ports, guest, record, xml, passed);
    if (verdict.overlays?.some(isBarrier)) return verdict;
    const incomplete = inspected && (yield* imageObstacle(this.#ports, guest, xml, inspected));
    // The harm comes first, or an operator who accepts the guest's own obstacle would never hear of it.
    const harm = yield* baseOfAnother(ports, guest, xml, { inspected });
    const obstacle = harm?.why ?? verdict.obstacle ?? incomplete?.why;
    const withheld = obstacle === undefined ? undefined : record && (yield* withheldDisk(ports, record, xml));
    const untilMs = ports.nowMs() + refusalWatchMs;
    // The refusal of a withheld disk is not remembered, because it would outlast the disk's removal from the policy.
    if (incomplete !== undefined && withheld === undefined)
      this.#refused.set(guest, { xml, recorded: record?.xml, stated: ports.statedXml(guest), untilMs });
    else if (inspected !== undefined) this.#refused.delete(guest);
    const baseAt = (target: string) => disksOf(xml).find((disk) => disk.target === target)?.source.place ?? "";
    const overlays = verdict.overlays?.filter(
      ({ path, target }) => !isFormerDiskOfAnother(ports, guest, path, baseAt(target)),
    );
    // An operator who has asked for a newer overlay has not agreed to an outdated or incomplete image.
    const lacksOverlay = this.acceptanceOf(guest)?.usesOverlay && !overlays?.length && !ports.isDisposable(guest);
    return {
      ...(overlays && { overlays }),
      obstacle: withheld?.why ?? obstacle,
      ...(incomplete && lacksOverlay && { isFinal: true }),
      ...(harm && { harmsAnother: true }),
      ...(harm?.remedy !== undefined && { remedy: harm.remedy, isFinal: true }),
      ...(withheld && { remedy: withheld.remedy }),
    };
  }

  /** Says why the guest must not get a further disk. @param disk the XML of the device */
  addedDiskObstacle(guest: GuestId, disk: string): Task<AddedDiskObstacle | undefined> {
    return addedDiskObstacle(this.#ports, guest, `<domain><devices>${disk}</devices></domain>`);
  }

  formerOverlayOn(record: StateRecord, base: string): Task<FormerOverlay | undefined> {
    return formerOverlayOn(this.#ports, record, base);
  }

  commandObstacle(guest: GuestId, xml: string, use: DiskUse): Task<string | undefined> {
    return commandObstacle(this.#ports, guest, xml, use, this.waiver(guest) !== undefined);
  }

  /**
   * Checks that the last owner has not left the recorded disks or firmware state. This must precede the restoring of
   * the record, after which this host would write a newer one.
   */
  *checkSwitches(record: StateRecord, xml: string): Task<StartVerdict> {
    const obstacle = yield* this.#switchObstacle(record, xml);
    if (obstacle === undefined) return {};
    this.#overlaidUntilMs.set(record.guest, this.#ports.nowMs() + refusalWatchMs);
    // An overlay beside its base has a better remedy.
    const chain = yield* checkChain(this.#ports, record.guest, this.recordOf(record.guest), xml);
    return chain.overlays?.length ? chain : { obstacle };
  }

  *#switchObstacle(record: StateRecord, xml: string): Task<string | undefined> {
    const { self, barriers, guest } = this.#ports;
    const found: SwitchBarrier[] = [];
    for (const [image, barrier] of barriers === undefined ? [] : yield* barriers.read(record)) {
      if (barrier === undefined) return `${image}${switchBarrierSuffix} cannot be read`;
      if (isInForce(barrier, record)) found.push(barrier);
      // Any other host could remove the barrier that the owner is just writing.
      else if (barriers !== undefined && guest(record.guest)?.owned === true) yield* barriers.remove(image);
    }
    return switchObstacle(self, record, found, disksOf(xml));
  }

  /** The definition of a refused start, for as long as the next start would use it too. */
  #refusedXml(guest: GuestId): string | undefined {
    const refused = this.#refused.get(guest);
    if (refused === undefined || this.waiver(guest) !== undefined) return undefined;
    const isCurrent = refused.recorded === this.recordOf(guest)?.xml && refused.stated === this.#ports.statedXml(guest);
    if (isCurrent && refused.untilMs > this.#ports.nowMs()) return refused.xml;
    this.#refused.delete(guest);
    return undefined;
  }

  /** @throws Refusal if the answer is unknown and not waived */
  isAboveRecord(record: StateRecord, xml: string): Task<boolean> {
    return isAboveRecord(this.#ports, record, xml, (obstacle) => this.enforce(record.guest, { obstacle }));
  }

  /**
   * Checks a start that Berth did not begin, and for which it therefore restores nothing.
   *
   * @param xml the definition to start, or empty if it is unknown
   * @throws Refusal; the errors of `acquire`
   */
  *admitManual(guest: GuestId, required: StateVersion | undefined, xml: string, acquire: Acquire): Task {
    const { obstacle } = yield* this.checkData(guest, required, xml || undefined, acquire);
    const unrestored = this.awaitsRestore(guest, required)
      ? `its definition and firmware state from ${this.recordOf(guest)?.host} are restored only when Berth starts it`
      : undefined;
    const stacked =
      this.flattened(guest, xml) === xml
        ? undefined
        : "its definition names backing images below a disk that was copied here as one image";
    this.enforce(guest, { obstacle: obstacle ?? unrestored ?? stacked });
    yield* acquire(xml);
    this.enforce(guest, yield* this.checkChain(guest, xml, this.reverting.get(guest)));
    this.onStarted(guest);
  }

  /** Returns why a guest that no record tells of is not a new one. */
  *#stateElsewhere(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, string>> {
    const unknown = guests.filter((guest) => this.meaningOf(guest).is === "new");
    return unknown.length === 0 ? new Map() : yield* this.#ports.localStates.obstacles(unknown);
  }

  #movesOf({ guest, policy }: StateRecord, xml: string): DiskMoves | undefined {
    return diskMoves(xml, policy?.stated, this.#ports.statedXml(guest));
  }

  *#inspect(subject: Subject, xml: string, acquire: Acquire): Task<StartFacts> {
    try {
      yield* acquire(subject.moves?.xml ?? xml);
    } catch (error) {
      // With a waiver, the guest may start from other disks than the recorded ones.
      if (this.waiver(subject.record.guest) === undefined) throw error;
    }
    const [facts] = (yield* gatherFacts(this.#ports, [subject])) as [StartFacts];
    return xml === subject.record.xml ? facts : { ...facts, starting: disksOf(xml) };
  }
}
