/** Checks a start against the guest's state record, for the agent and for manual starts alike. */

import { endsWith, type GuestId, type HostId, isRecordCurrent, type StateVersion } from "@berth/claims";
import type { Identified } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { guestsNamed, guestsOfUuid, type KnownGuest } from "../identity/known-guests.ts";
import { formerGuests, type Meaning, meaningOf, meantRecord } from "../identity/promise-meaning.ts";
import { hasRequiredRecord } from "../identity/required-record.ts";
import { Refusal } from "../refusal.ts";
import { type ShareObstacle, shareObstacle } from "../shares.ts";
import type { StateRecord, StoredRecord } from "../state-record.ts";
import { storageOf } from "../state-record.ts";
import { attempt, type Task, unwrap } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { type AddedDiskObstacle, addedDiskObstacle, withheldDisk } from "./added-disks.ts";
import type { BaseObstacle } from "./base-check.ts";
import { baseOfAnother, isFormerDiskOfAnother } from "./base-of-another.ts";
import { checkChain, isAboveRecord, isBarrier, type Overlay } from "./chain-check.ts";
import type { StartCheckPorts } from "./check-ports.ts";
import { dataObstacle, type StartFacts } from "./data-check.ts";
import { DataForecast, type DataObstacle } from "./data-forecast.ts";
import { commandObstacle, type DiskUse } from "./disk-uses.ts";
import { type FormerOverlay, formerOverlayOn } from "./former-bases.ts";
import { movesOf, staleMetadata, stateElsewhere, unclearIdentity, unrecordedSwitch } from "./guest-obstacles.ts";
import { imageObstacle, recordToStart } from "./image-check.ts";
import { type Leftovers, leftoversOf } from "./leftovers.ts";
import { withFlatCopies } from "./received-disks.ts";
import { awaitHome, awaitRecords } from "./record-waits.ts";
import { gatherFacts, receivedFor, type Subject } from "./start-facts.ts";
import { type Acceptance, Waivers } from "./waivers.ts";

/** Makes a definition's disks available, since an inactive volume cannot be inspected. */
export type Acquire = (xml: string) => Task;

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

export class StartCheck {
  /** The barrier of each revert that libvirt is executing. Its start, which counts as a manual one, passes it. */
  readonly reverting = new Map<GuestId, string>();
  readonly #ports: StartCheckPorts;
  readonly #waivers: Waivers;
  readonly #forecast: DataForecast;
  /** The starts, by their `acquire`, that may have activated disks themselves. */
  readonly #begun = new WeakSet<Acquire>();

  constructor(ports: StartCheckPorts) {
    this.#ports = ports;
    this.#waivers = new Waivers(ports);
    this.#forecast = new DataForecast(ports, this.#waivers);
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

  /** Checks the guest's shared directories for a live migration. */
  shareObstacle(guest: GuestId): Task<ShareObstacle | undefined> {
    return this.#forecast.shareObstacle(guest);
  }

  dataObstacles(guests: readonly GuestId[]): Task<ReadonlyMap<GuestId, DataObstacle>> {
    return this.#forecast.obstacles(guests);
  }

  accept(guest: GuestId, operator: string, usesOverlay: boolean): void {
    this.#waivers.accept(guest, operator, usesOverlay);
    this.#ports.onAccepted(guest);
  }

  acceptanceOf(guest: GuestId): Acceptance | undefined {
    return this.#waivers.acceptanceOf(guest);
  }

  onStarted(guest: GuestId): void {
    this.#waivers.endAcceptance(guest);
    this.#forecast.onStarted(guest);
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
    if (endsWith("accepted data", "deletion")) this.#waivers.endAcceptance(guest);
  }

  waiver(guest: GuestId): string | undefined {
    return this.#waivers.reasonFor(guest);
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
      if (overlays.length > 0) this.#forecast.onOverlayFound(guest);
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

  #checkMetadata(guest: GuestId, xml: string | undefined, acquire: Acquire): void {
    const obstacle = this.#begun.has(acquire) ? undefined : staleMetadata(this.#ports, this.#waivers, guest, xml);
    this.#begun.add(acquire);
    if (obstacle !== undefined)
      throw new Refusal(
        `${obstacle}; once it is inactive on all other hosts and was activated again here, run \`berth accept-data ${guestWord(guest)}\``,
      );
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
    const unidentified = unclearIdentity(this.#ports, this.#waivers, guest, false);
    if (unidentified !== undefined) throw new Refusal(stale ?? unidentified);
    const record = this.recordOf(guest);
    this.#checkMetadata(guest, xml, acquire);
    if (record === undefined) return { obstacle: stale ?? (yield* stateElsewhere(this.#ports, [guest])).get(guest) };
    // A waived start restores an outdated record too, so it needs the facts.
    if (stale !== undefined && this.waiver(guest) === undefined) return { obstacle: stale };
    const starting = xml ?? record.xml;
    const moves = appliesPolicy ? movesOf(this.#ports, record, starting) : undefined;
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
    // The refusal of a withheld disk is not remembered, because it would outlast the disk's removal from the policy.
    if (incomplete !== undefined && withheld === undefined) this.#forecast.onImageRefused(guest, xml, record);
    else if (inspected !== undefined) this.#forecast.onImagesPassed(guest);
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
    const obstacle = yield* unrecordedSwitch(this.#ports, record, xml);
    if (obstacle === undefined) return {};
    this.#forecast.onOverlayFound(record.guest);
    // An overlay beside its base has a better remedy.
    const chain = yield* checkChain(this.#ports, record.guest, this.recordOf(record.guest), xml);
    return chain.overlays?.length ? chain : { obstacle };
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
