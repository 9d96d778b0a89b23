/** Makes the protocol wait for a guest's record before it resumes a started guest or releases a stopped one. */

import type { GuestId } from "@berth/claims";
import type { RecordStore } from "../record-store.ts";
import { run, type Task } from "../task.ts";
import type { Occasion } from "./read-definitions.ts";
import type { RecordWriterPorts } from "./record-writer.ts";

export interface GatePorts extends Pick<RecordWriterPorts, "guest" | "handle" | "hasMemory"> {
  readonly records: Pick<RecordStore, "get" | "guests">;
  /** The guests that policy promises and that run on the fleet's hosts. */
  promisedGuests(): readonly GuestId[];
  /** Whether policy allows the guest to start from other data than it last wrote. */
  isDisposable(guest: GuestId): boolean;
}

interface RecorderHooks {
  readonly problems: ReadonlyMap<GuestId, string>;
  isRecorded(guest: GuestId): boolean;
  tryRecord(guest: GuestId, occasion: Occasion): Task<boolean>;
  onGuestStopped(guest: GuestId): void;
}

export interface PolledGuest {
  readonly guest: GuestId;
  readonly isPaused: boolean;
}

export class RecordingGate {
  /** The guests that need a last record when they stop, and whether each was seen running. */
  readonly active = new Map<GuestId, boolean>();
  readonly #ports: GatePorts;
  readonly #recorder: RecorderHooks;
  /** For each guest: the newest recording in progress that the protocol waits for. */
  readonly #awaited = new Map<GuestId, { readonly occasion: Occasion }>();
  /** Paused guests that the protocol holds back because their start could not be recorded. */
  readonly #failedStarts = new Set<GuestId>();
  #surrendered: ReadonlySet<GuestId> = new Set();
  #hasPolled = false;

  constructor(ports: GatePorts, recorder: RecorderHooks) {
    this.#ports = ports;
    this.#recorder = recorder;
  }

  get hasPolled(): boolean {
    return this.#hasPolled;
  }

  awaitsEndOfRun(guest: GuestId): boolean {
    return this.#awaited.get(guest)?.occasion === "end of run";
  }

  *recordPaused(guest: GuestId): Task {
    if (!this.#recorder.isRecorded(guest)) return;
    this.active.set(guest, this.active.get(guest) === true);
    yield* this.#recordAwaited(guest, "start");
  }

  beforePoll(polled: readonly PolledGuest[]): void {
    // At the first poll, any guest may have stopped unseen. Recorded guests count, as policy may not have loaded yet.
    const unknown = this.#hasPolled ? [] : [...this.#ports.promisedGuests(), ...this.#ports.records.guests];
    for (const guest of unknown) this.active.set(guest, false);
    this.#hasPolled = true;
    const names = new Set(polled.map(({ guest }) => guest));
    for (const [guest, hasRun] of this.active) {
      if (names.has(guest)) continue;
      this.#recorder.onGuestStopped(guest);
      if (this.#recorder.isRecorded(guest)) run(this.#recordAwaited(guest, hasRun ? "end of run" : "stop"));
      else if (this.#failedStarts.delete(guest)) this.#endWait(guest);
    }
    for (const { guest, isPaused } of polled) {
      if (isPaused && this.#recorder.isRecorded(guest)) {
        if (this.#needsStartRecord(guest)) run(this.recordPaused(guest));
      } else if (this.#failedStarts.delete(guest)) this.#endWait(guest);
    }
  }

  beforeSurrender(guests: readonly GuestId[]): void {
    const before = this.#surrendered;
    if (before.size > 0 || guests.length > 0) this.#surrendered = new Set(guests);
    for (const guest of guests) {
      if (before.has(guest) || !this.#recorder.isRecorded(guest)) continue;
      const hasLocalFirmware = this.#ports.records.get(guest)?.firmware.some(({ shared }) => !shared) === true;
      if (hasLocalFirmware) run(this.#recordAwaited(guest, "surrender"));
      else this.#endWait(guest);
    }
  }

  #needsStartRecord(guest: GuestId): boolean {
    if (this.#surrendered.has(guest)) return false;
    const awaited = this.#awaited.get(guest);
    // An awaited stop of a paused guest comes from a poll that began before the start, so record the start again.
    if (awaited !== undefined) return awaited.occasion !== "start";
    // A guest that has already run here gains nothing by staying paused until its record is written.
    if (this.active.get(guest) === true) return false;
    // The agent may have exited before it recorded the start.
    return this.#failedStarts.has(guest) || this.#ports.guest(guest)?.needsRecord === true;
  }

  *#recordAwaited(guest: GuestId, occasion: Occasion): Task {
    const ports = this.#ports;
    const awaited = { occasion };
    this.#awaited.set(guest, awaited);
    const problem = this.#failedStarts.has(guest) ? this.#recorder.problems.get(guest) : undefined;
    ports.handle({ kind: "recording", guest, awaits: problem ?? "its state is being recorded" });
    const isRecorded = yield* this.#recorder.tryRecord(guest, occasion);
    // Without a record of this start, a failover would not know which data the guest writes from now on.
    const risksData = this.active.get(guest) !== true && ports.hasMemory(guest) && !ports.isDisposable(guest);
    const isHeldBack = occasion === "start" && !isRecorded && risksData;
    if (isHeldBack) this.#failedStarts.add(guest);
    else if (occasion === "start") this.#failedStarts.delete(guest);
    if (this.#awaited.get(guest) !== awaited) return;
    if (isHeldBack) this.#awaited.delete(guest);
    else this.#endWait(guest);
  }

  #endWait(guest: GuestId): void {
    this.#awaited.delete(guest);
    this.#ports.handle({ kind: "recording", guest });
  }
}
