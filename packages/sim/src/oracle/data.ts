/**
 * Checks that a guest starts from the state it last wrote. Every write gets the next generation number, and a copy that
 * begins to execute must find the latest one on its disk and in its firmware state.
 *
 * The guarantee has a documented window of exposure: from a change under a running guest (a snapshot, a disk move, a
 * firmware write, a migration with a local disk, an adoption) until a majority has the version of its record.
 * `reset-quorum` loses the majority's state and reopens the window. A start on stale data within the window is counted,
 * but is not a violation. The window is for failures: a guest that its owner has released keeps its firmware state
 * even within it, unless the owner's agent has ended since the last write. A live migration carries that state itself
 * and waits for no record, so its failure is one of those for which the window exists.
 */
import {
  compareStateVersions,
  type DurableRecord,
  decodeRegister,
  isRecordCurrent,
  recordKey,
  type StateVersion,
} from "@berth/claims";
import type { StateRecord, StoredRecord } from "@berth/records/state-record";
import { chainOf, type GuestData, type Image } from "../data/guest-data.ts";
import { firmwareIn, hasFingerprintOf } from "../data/host-files.ts";
import { storedRecord } from "../data/record-files.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import type { ChosenClaim, ClaimOracle } from "./claims.ts";
import { GivenRecords } from "./given-records.ts";
import type { ViolationCode } from "./violation.ts";

export interface DataFigures {
  /** For each change, the virtual time until a majority had its version. */
  readonly windowsMs: number[];
  staleInWindow: number;
}

interface Dependencies {
  readonly queue: EventQueue;
  readonly machines: readonly Machine[];
  readonly claims: ClaimOracle;
  readonly report: (code: ViolationCode, text: string) => void;
}

interface Write {
  readonly machine: Machine;
  /** Undefined for a change to a guest that is off. */
  readonly process: GuestProcess | undefined;
  /** The agent run on that machine that saw the write. */
  readonly agent: object | undefined;
  /** The epoch of the claim under which it was made. */
  readonly epoch: number | undefined;
  /** The number of quorum resets before it. */
  readonly era: number;
  readonly image: Image;
  readonly firmware: number;
}

export class DataOracle {
  readonly data: GuestData;
  readonly #deps: Dependencies;
  readonly #figures: DataFigures;
  readonly #sharesNames: boolean;
  /** Every state record that was created, sorted by version. */
  #records: StateRecord[] = [];
  /** For a record that is neither on a disk nor on another host, the agent run that created it. */
  readonly #onlyIn = new Map<StateRecord, Machine["agent"]>();
  /** The guest's last write. Undefined until the guest has written. */
  #last: Write | undefined;
  /** The last write, if the agent that saw it has released the guest since. */
  #released: Write | undefined;
  readonly #given = new GivenRecords();
  /** The machines on which an operator has accepted other data for the next start. */
  readonly #accepted = new Set<Machine>();
  /** Whether such a start has recorded the other data, so that the next run has it even if this one never executes. */
  #isOtherDataRecorded = false;
  #generation = 0;
  /** Times of the changes that no majority has a record of yet; `undefined` if the window is not measured. */
  #changedMs: (number | undefined)[] = [];
  #era = 0;
  #required: StateVersion | undefined;

  /** @param sharesNames whether the registers of the guest's names may name the records of other guests */
  constructor(data: GuestData, deps: Dependencies, figures: DataFigures, sharesNames = false) {
    this.data = data;
    this.#sharesNames = sharesNames;
    this.#deps = deps;
    this.#figures = figures;
  }

  get isInWindow(): boolean {
    return this.#changedMs.length > 0;
  }

  get lastWrite(): Write | undefined {
    return this.#last;
  }

  /** A record that never left the memory of an agent that has ended does not exist, and its version may be reused. */
  get records(): StateRecord[] {
    return this.#records.filter((each) => this.#onlyIn.get(each)?.alive !== false);
  }

  accepted(machine: Machine): void {
    if (machine.agent !== undefined) this.#accepted.add(machine);
  }

  written(machine: Machine, record: StoredRecord): void {
    this.#given.written(machine, record, this.#deps.queue.nowMs);
    this.#noteSurvivor(record);
  }

  /** @returns whether the machine has just created the record */
  offered(machine: Machine, record: StoredRecord): boolean {
    this.#given.received(machine, record);
    // A replica mark before a start is a new record that is not applied. So is a known one that a peer sends back.
    const isKnown = (): boolean => this.records.some((known) => compareStateVersions(known, record) === 0);
    const isOwn = record.host === machine.identity && (record.applied || (record.replicas !== undefined && !isKnown()));
    // Any host may copy a record to the guest's next name, and the copy keeps its author.
    const isNew = isOwn || (this.#sharesNames && !this.records.some((known) => this.#isSame(known, record)));
    if (!isNew) {
      this.#noteSurvivor(record);
      return false;
    }
    this.#isOtherDataRecorded ||= record.applied && this.#accepted.has(machine) && machine !== this.#last?.machine;
    this.#records = this.records;
    this.#onlyIn.set(record, machine.agent);
    this.#records.push(record);
    this.#records.sort(compareStateVersions);
    return true;
  }

  began(machine: Machine, process: GuestProcess, isPreexisting: boolean): void {
    const last = this.#last;
    const image = this.data.imageOf(machine.node, process);
    const firmware = this.data.firmwareOn(machine.node);
    const hasDisk = image.generation === this.#generation && this.data.hasBackingOf(machine.node, image);
    const isStale = last !== undefined && (!hasDisk || firmware !== last.firmware);
    const isLostByRelease = last === this.#released && firmware !== last?.firmware;
    const isBoot = process.executions <= 1 && process.restoredFrom === undefined;
    const isAccepted = isBoot && (this.#accepted.delete(machine) || this.#isOtherDataRecorded);
    this.#isOtherDataRecorded = false;
    if (image.isHalfCopied && !isAccepted)
      this.#deps.report("STALE_DATA", `${process.guest} executes on ${machine.name} with half of ${image.path}`);
    if (isStale && isAccepted) this.#changedMs = [undefined];
    else if (isStale && this.isInWindow && !isLostByRelease) {
      this.#figures.staleInWindow += 1;
      this.#changedMs = [undefined];
    } else if (isStale) {
      const base = this.data.hasBackingOf(machine.node, image) ? "" : " over an old backing image";
      const found = `write ${image.generation} on ${image.path}${base} and firmware state ${firmware}`;
      const wrote = `${this.#generation} on ${last.image.path} and ${last.firmware}`;
      this.#deps.report("STALE_DATA", `${process.guest} executes on ${machine.name} with ${found}; it wrote ${wrote}`);
    }
    if (isPreexisting) this.#changedMs.push(undefined);
    else if (process.copiedAfter !== undefined && image !== last?.image) this.#changedMs.push(this.#deps.queue.nowMs);
    this.wrote(machine, process);
    this.#confirm(this.#versionIn(process.guest, this.#deps.claims.owner(process.guest)));
  }

  wrote(machine: Machine, process: GuestProcess): void {
    this.#write(machine, this.data.imageOf(machine.node, process), process);
  }

  /**
   * A change at the home that the register names has no window, because a start asks that host first. The register
   * names no home if the guest's last run ended in a failure.
   */
  changedWhileOff(machine: Machine, image: Image): void {
    const required = this.records.filter(
      (record) => this.#required !== undefined && isRecordCurrent(record, this.#required),
    );
    const isHome =
      required.length > 0 &&
      required.every(({ host, extension }) => host === machine.identity && extension?.off === "stopped");
    this.#write(machine, image);
    // A host whose disk has no record of the last run cannot know after a restart that it is the home.
    const stored = storedRecord(machine.disk, required[0]?.guest ?? "");
    if (!isHome || stored?.applied !== true || stored.epoch !== required[0]?.epoch) this.#changedMs.push(undefined);
  }

  /** The warning excuses only the loss of a change to the stopped guest that has not reached the machine. */
  unconfirmed(machine: Machine): void {
    if (this.#last?.process === undefined && !this.#given.of(machine).some((record) => this.#describesLast(record)))
      this.#changedMs.push(undefined);
  }

  /** Called when the executing copy switches to another disk or changes its firmware state. */
  changed(machine: Machine, process: GuestProcess): void {
    this.#changedMs.push(this.#deps.queue.nowMs);
    this.wrote(machine, process);
  }

  chosen(register: string, now: ChosenClaim, before: ChosenClaim | undefined): void {
    const name = this.#sharesNames ? register : this.data.name;
    const isNewEra = now.era !== this.#era;
    if (isNewEra && this.#last !== undefined) this.#changedMs.push(undefined);
    if (isNewEra) this.#released = undefined;
    if (isNewEra) this.#forgetLostRecords();
    this.#era = now.era;
    const version = this.#versionIn(name, now);
    // A release that is chosen after another name has claimed the guest comes too late for that claim.
    if (this.#sharesNames && (version === undefined || this.#claimedName() !== name)) return;
    // The register of a former name goes on naming an older record.
    if (!this.#sharesNames || isNewEra || isRecordCurrent(version, this.#required)) this.#required = version;
    this.#confirm(version);
    if (now.value.owner !== null) return;
    // A release must carry the owner's last version, so it closes the window even if a bug has dropped the version.
    const owner = this.#deps.machines.find(({ identity }) => identity === before?.value.owner);
    const key = recordKey({ kind: "released", guest: name, value: null });
    const released = owner?.disk.records.get(key) as DurableRecord | undefined;
    if (released?.kind !== "released") return;
    this.#confirm(released.value?.version);
    const last = this.#last;
    const isByWriter = owner === last?.machine && owner?.agent !== undefined && owner.agent === last?.agent;
    // The destination may have given up its copy before the release is chosen.
    const hasMigrated =
      last?.process?.isMoving === true ||
      this.#deps.machines.some(
        ({ identity, hypervisor }) => identity === now.value.next && hypervisor.processes.has(name),
      );
    const isSameClaim = [released.value?.epoch, last?.epoch].every((epoch) => epoch === before?.value.epoch);
    if (isByWriter && isSameClaim && !hasMigrated && last?.process !== undefined) this.#released = last;
  }

  /**
   * Whether this machine must be able to start the guest: it has the guest's disk, and `peers` were given the record
   * that the register requires and the firmware state, though perhaps in different records.
   */
  canStartOn(machine: Machine, peers: readonly Machine[]): boolean {
    const { node } = machine;
    if (this.data.on(node).lacks > 0) return false;
    if (this.#records.length === 0) return !this.isInWindow && this.#required === undefined;
    const given = peers.flatMap((peer) => this.#given.of(peer));
    const newest = this.#records.findLast((record) => given.some((each) => compareStateVersions(each, record) === 0));
    // A register that survived `reset-quorum` may name a record that did not.
    if (newest === undefined || !isRecordCurrent(newest, this.#required)) return false;
    if (this.#hasUnrecordedState(machine, newest)) return true;
    if (this.#last !== undefined && !this.#describesLast(newest)) return false;
    const image = this.#last?.image ?? this.data.at(node, newest.disks[0]?.source.place ?? "");
    if (image === undefined || !hasFingerprintOf(newest, image) || !this.#hasImage(node, image)) return false;
    return newest.firmware.length === 0 || peers.some((peer) => this.#firmwareGivenTo(peer) === firmwareIn(newest));
  }

  /** Whether the machine has the image that the guest last wrote, and all else that it needs. */
  hasDataOn({ node }: Machine): boolean {
    const image = this.#last?.image;
    return this.data.on(node).lacks === 0 && (image === undefined || this.#hasImage(node, image));
  }

  /** A host keeps one firmware state per guest, that of the newest record that had one. */
  #firmwareGivenTo(machine: Machine): number | undefined {
    const complete = this.#given.of(machine).filter(({ firmware }) => firmware[0]?.files !== undefined);
    const newest = complete.sort(compareStateVersions).at(-1);
    return newest && firmwareIn(newest);
  }

  /** The author of the newest record needs no record of what the guest has written on its host since. */
  #hasUnrecordedState(machine: Machine, newest: StateRecord): boolean {
    const own = storedRecord(machine.disk, newest.guest);
    const isAuthor = own?.applied === true && compareStateVersions(own, newest) === 0;
    const last = this.#last;
    if (!isAuthor || last?.machine !== machine || !this.#hasImage(machine.node, last.image)) return false;
    // An unrecorded disk move is lost once an older record has been restored, but a snapshot can still be traced.
    const isDefined = this.data.on(machine.node).definitions.get(newest.guest)?.path === last.image.path;
    return isDefined || chainOf(last.image).some((image) => hasFingerprintOf(newest, image));
  }

  #noteSurvivor(survivor: StateRecord): void {
    const record = this.#records.findLast((each) => this.#isSame(each, survivor));
    if (record !== undefined) this.#onlyIn.delete(record);
  }

  #isSame(one: StateVersion & { guest: string }, other: StateVersion & { guest: string }): boolean {
    return compareStateVersions(one, other) === 0 && (!this.#sharesNames || one.guest === other.guest);
  }

  #hasImage(node: number, image: Image): boolean {
    return this.data.at(node, image.path) === image && !image.isHalfCopied && this.data.hasBackingOf(node, image);
  }

  #write(machine: Machine, image: Image, process?: GuestProcess): Write {
    this.#generation += 1;
    image.generation = this.#generation;
    const epoch = this.#deps.claims.owner((this.#sharesNames && process?.guest) || this.data.name)?.value.epoch;
    const firmware = this.data.firmwareOn(machine.node);
    this.#last = { machine, process, agent: machine.agent, epoch, era: this.#era, image, firmware };
    return this.#last;
  }

  /** After `reset-quorum`, versions continue from the newest record that a surviving host has. */
  #forgetLostRecords(): void {
    const held = this.#deps.machines.filter(({ powered }) => powered).flatMap((machine) => this.#given.of(machine));
    this.#records = this.#records.filter((record) => held.some((each) => isRecordCurrent(each, record)));
  }

  #claimedName(): string | undefined {
    const register = `uuid/${uuidOf(this.data.name)}`;
    const claim = this.#deps.claims.owner(register);
    return claim && decodeRegister(register, claim.value).heldBy;
  }

  /** Returns the version that a register names, unless it is that of another guest's record. */
  #versionIn(guest: string, chosen: ChosenClaim | undefined): StateVersion | undefined {
    const version = chosen && decodeRegister(guest, chosen.value).run.version;
    if (!this.#sharesNames || version === undefined) return version;
    return this.#records.some((record) => this.#isSame(record, { ...version, guest })) ? version : undefined;
  }

  /** Closes the window if all records from this version on describe the last write, since a start may use any. */
  #confirm(version: StateVersion | undefined): void {
    if (version === undefined || !this.isInWindow || this.#isUninformed(version)) return;
    if (!this.records.every((record) => !isRecordCurrent(record, version) || this.#describesLast(record))) return;
    for (const atMs of this.#changedMs)
      if (atMs !== undefined) this.#figures.windowsMs.push(this.#deps.queue.nowMs - atMs);
    this.#changedMs = [];
  }

  /**
   * After `reset-quorum`, the register may name a host that never learned of the last run. That host trusts its own
   * definition, which may name a disk that it moved to without a record.
   */
  #isUninformed({ host }: StateVersion): boolean {
    const [last, author] = [this.#last, this.#deps.machines.find(({ identity }) => identity === host)];
    if (last === undefined || author === undefined || last.era === this.#era || author === last.machine) return false;
    const name = (this.#sharesNames && last.process?.guest) || this.data.name;
    return this.data.on(author.node).definitions.get(name)?.path !== last.image.path;
  }

  #describesLast(record: StateRecord): boolean {
    const last = this.#last;
    return last !== undefined && hasFingerprintOf(record, last.image) && firmwareIn(record) === last.firmware;
  }
}
