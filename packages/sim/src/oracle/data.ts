/**
 * Checks that a guest starts from the state it last wrote. Every write gets the next generation number, and a copy that
 * begins to execute must find the latest one on its disk and in its firmware state.
 *
 * The guarantee has a documented window of exposure: from a change under a running guest (a snapshot, a disk move, a
 * firmware write, a migration with a local disk, an adoption) until a majority has the version of its record.
 * `reset-quorum` loses the majority's state and reopens the window. A start on stale data within the window is counted,
 * but is not a violation.
 */
import {
  compareStateVersions,
  type DurableRecord,
  isRecordCurrent,
  recordKey,
  type StateVersion,
  stateVersionOf,
} from "@berth/claims";
import type { StateRecord } from "@berth/records/state-record";
import type { GuestData, Image } from "../data/guest-data.ts";
import { firmwareIn, hasFingerprintOf } from "../data/host-files.ts";
import { storedRecord } from "../data/record-files.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { ChosenClaim, ClaimOracle } from "./claims.ts";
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

export class DataOracle {
  readonly data: GuestData;
  readonly #deps: Dependencies;
  readonly #figures: DataFigures;
  /** Every state record that was created, sorted by version. */
  readonly #records: StateRecord[] = [];
  /** The guest's last write. Undefined until the guest has written. */
  #last: { readonly image: Image; readonly firmware: number } | undefined;
  #generation = 0;
  /** Times of the changes that no majority has a record of yet; `undefined` if the window is not measured. */
  #changedMs: (number | undefined)[] = [];
  #era = 0;
  #required: StateVersion | undefined;

  constructor(data: GuestData, deps: Dependencies, figures: DataFigures) {
    this.data = data;
    this.#deps = deps;
    this.#figures = figures;
  }

  get isInWindow(): boolean {
    return this.#changedMs.length > 0;
  }

  /** @returns whether the machine has just created the record */
  offered(machine: Machine, record: StateRecord): boolean {
    if (record.host !== machine.identity) return false;
    // A replica mark before a start is a new record that is not applied. So is a known one that a peer sends back.
    const isApplied = "applied" in record && record.applied === true;
    if (!isApplied && this.#records.some((known) => compareStateVersions(known, record) === 0)) return false;
    if (!isApplied && record.replicas === undefined) return false;
    this.#records.push(record);
    this.#records.sort(compareStateVersions);
    return true;
  }

  began(machine: Machine, process: GuestProcess, isPreexisting: boolean): void {
    const last = this.#last;
    const image = this.data.imageOf(machine.node, process);
    const firmware = this.data.firmwareOn(machine.node);
    const isStale = last !== undefined && (image.generation !== this.#generation || firmware !== last.firmware);
    if (isStale && this.isInWindow) {
      this.#figures.staleInWindow += 1;
      this.#changedMs = [undefined];
    } else if (isStale) {
      const found = `write ${image.generation} on ${image.path} and firmware state ${firmware}`;
      const wrote = `${this.#generation} on ${last.image.path} and ${last.firmware}`;
      this.#deps.report("STALE_DATA", `${process.guest} executes on ${machine.name} with ${found}; it wrote ${wrote}`);
    }
    if (isPreexisting) this.#changedMs.push(undefined);
    else if (process.copiedAfter !== undefined && image !== last?.image) this.#changedMs.push(this.#deps.queue.nowMs);
    this.wrote(machine, process);
    this.#closeWindow(this.#deps.claims.owner(process.guest));
  }

  wrote({ node }: Machine, process: GuestProcess): void {
    const image = this.data.imageOf(node, process);
    this.#generation += 1;
    image.generation = this.#generation;
    this.#last = { image, firmware: this.data.firmwareOn(node) };
  }

  /** Called when the executing copy switches to another disk or changes its firmware state. */
  changed(machine: Machine, process: GuestProcess): void {
    this.#changedMs.push(this.#deps.queue.nowMs);
    this.wrote(machine, process);
  }

  chosen(now: ChosenClaim, before: ChosenClaim | undefined): void {
    if (now.era !== this.#era && this.#last !== undefined) this.#changedMs.push(undefined);
    if (now.era !== this.#era) this.#forgetLostRecords();
    this.#era = now.era;
    this.#required = stateVersionOf(now.value.runId);
    this.#closeWindow(now);
    if (now.value.owner !== null) return;
    // A release must carry the owner's last version, so it closes the window even if a bug has dropped the version.
    const owner = this.#deps.machines.find(({ identity }) => identity === before?.value.owner);
    const key = recordKey({ kind: "released", guest: this.data.name, value: null });
    const released = owner?.disk.records.get(key) as DurableRecord | undefined;
    if (released?.kind === "released") this.#confirm(released.value?.version);
  }

  /** Whether this machine must be able to start the guest: it has the data, and one of `peers` has the state record. */
  canStartOn({ node }: Machine, peers: readonly Machine[]): boolean {
    const newest = this.#records.at(-1);
    if (this.data.on(node).lacks > 0) return false;
    if (newest === undefined) return !this.isInWindow;
    if (this.isInWindow && !this.#describesLast(newest)) return false;
    const image = this.#last?.image ?? this.data.at(node, newest.disks[0]?.source.place ?? "");
    if (image === undefined || !hasFingerprintOf(newest, image)) return false;
    const hasRecord = peers.some(({ disk }) => {
      const held = storedRecord(disk, this.data.name);
      if (held === undefined || firmwareIn(held) === undefined || !isRecordCurrent(held, newest)) return false;
      // A register that survived `reset-quorum` may name a record that did not.
      return this.#required === undefined || compareStateVersions(held, this.#required) >= 0;
    });
    return hasRecord && this.data.at(node, image.path) === image;
  }

  /** After `reset-quorum`, versions continue from the newest record that a surviving host has. */
  #forgetLostRecords(): void {
    const held = this.#deps.machines
      .filter(({ powered }) => powered)
      .map(({ disk }) => storedRecord(disk, this.data.name));
    const kept = this.#records.filter((record) => held.some((each) => isRecordCurrent(each, record)));
    this.#records.splice(0, this.#records.length, ...kept);
  }

  #closeWindow(chosen: ChosenClaim | undefined): void {
    this.#confirm(stateVersionOf(chosen?.value.runId));
  }

  /** Closes the window if all records from this version on describe the last write, since a start may use any. */
  #confirm(version: ReturnType<typeof stateVersionOf>): void {
    if (version === undefined || !this.isInWindow) return;
    if (!this.#records.every((record) => !isRecordCurrent(record, version) || this.#describesLast(record))) return;
    for (const atMs of this.#changedMs)
      if (atMs !== undefined) this.#figures.windowsMs.push(this.#deps.queue.nowMs - atMs);
    this.#changedMs = [];
  }

  #describesLast(record: StateRecord): boolean {
    const last = this.#last;
    return last !== undefined && hasFingerprintOf(record, last.image) && firmwareIn(record) === last.firmware;
  }
}
