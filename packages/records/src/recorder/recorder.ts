/** Records an owned guest's definition, disks and firmware state at each start and after each change. */

import { type GuestId, isRecordCurrent, type RecordedReplicas, versionHost } from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import type { HistoryPorts } from "../ports.ts";
import { type ExtensionChange, extended, type GuestHistory } from "../record-extension.ts";
import type { RecordStore } from "../record-store.ts";
import { Refusal } from "../refusal.ts";
import { isSameValue } from "../same-value.ts";
import type { RecordedFirmware } from "../state-record.ts";
import { all, attempt, run, type Task, TaskQueues, unwrap } from "../task.ts";
import { type Definitions, describe } from "./describe.ts";
import type { RunningJobs } from "./describe-images.ts";
import { HistoryKeeper } from "./history-keeper.ts";
import { type HomePorts, HomeRecorder } from "./home-recorder.ts";
import { RecordWriter } from "./record-writer.ts";

export interface RecorderPorts extends HomePorts, HistoryPorts {
  readonly records: Pick<RecordStore, "get" | "offer" | "guests">;
  /** Whether policy promises the guest, and it runs on the fleet's hosts. */
  isHosted(guest: GuestId): boolean;
  /** All guests for which `isHosted` holds. */
  promisedGuests(): readonly GuestId[];
  /** Whether policy allows the guest to start from other data than it last wrote. */
  isDisposable(guest: GuestId): boolean;
  /** Whether policy names the guest without defining it. */
  needsDefinition(guest: GuestId): boolean;
  runningJobs(guest: GuestId): Task<RunningJobs | undefined>;
}

/** An active guest in a poll of the hypervisor. */
export interface PolledGuest {
  readonly guest: GuestId;
  readonly isPaused: boolean;
}

/** The inputs of the last recording. While they are unchanged, nothing is parsed or inspected. */
interface Inputs extends Definitions {
  readonly epoch: number;
  readonly isLive: boolean;
  readonly history?: ExtensionChange;
}

/**
 * `start`: the guest was started paused. `stop`: it is off. `end of run`: it is off, after it ran here under this
 * host's claim, so that the hypervisor has its newest state whatever the record says. `surrender`: it is frozen for
 * good, because its storage is lost.
 */
type Occasion = "start" | "change" | "stop" | "end of run" | "surrender";

/** Interval of the scan for changes that raise no event. */
export const recorderTickMs = 30_000;
/** Delay before recording, since changes come in bursts. */
const debounceMs = 20;
const concurrency = 8;

export class Recorder {
  readonly home: HomeRecorder;
  readonly history: HistoryKeeper;
  readonly #ports: RecorderPorts;
  readonly #writer: RecordWriter;
  readonly #inputs = new Map<GuestId, Inputs>();
  readonly #watches = new Map<GuestId, () => void>();
  readonly #queues = new TaskQueues<GuestId>();
  /** Guests to record again at the next tick, even if their definitions are unchanged. */
  readonly #incomplete = new Set<GuestId>();
  readonly #due = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();
  /** The guests that need a last record when they stop, and whether each was seen running. */
  readonly #active = new Map<GuestId, boolean>();
  /** For each guest: the newest recording in progress that the protocol waits for. */
  readonly #awaited = new Map<GuestId, { readonly occasion: Occasion }>();
  /** Paused guests that the protocol holds back because their start could not be recorded. */
  readonly #failedStarts = new Set<GuestId>();
  /** For a guest whose record does not describe its process here yet: how that process came to be. */
  readonly #origins = new Map<GuestId, "start" | "migration">();
  /** For each guest: its latest commit, until the resulting disks are recorded. */
  readonly #merged = new Map<GuestId, object>();
  #surrendered: ReadonlySet<GuestId> = new Set();
  #hasPolled = false;
  #workers = 0;
  #isStopped = false;

  constructor(ports: RecorderPorts) {
    this.#ports = ports;
    const report = (guest: GuestId, error: unknown) => this.#report(guest, error);
    this.#writer = new RecordWriter(ports, {
      isStopped: () => this.#isStopped,
      onAmending: (guest) => this.#inputs.delete(guest),
      report,
    });
    this.history = new HistoryKeeper(ports, report);
    this.home = new HomeRecorder(ports, {
      queues: this.#queues,
      writer: this.#writer,
      history: this.history,
      onFirmwareChanged: (guest) => {
        this.#inputs.delete(guest);
        this.request(guest);
      },
      isRunning: () => this.#hasPolled && !this.#isStopped,
      report,
    });
  }

  /** Schedules a recording because the guest may have changed. Cheap if it has not. */
  request(guest: GuestId): void {
    this.home.request(guest);
    if (this.#isStopped || !this.#isRecorded(guest)) return;
    if (this.#isLive(guest)) this.#active.set(guest, true);
    this.#due.add(guest);
    if (this.#workers >= concurrency) return;
    this.#workers += 1;
    this.#ports.after(debounceMs, () => run(this.#work()));
  }

  /**
   * Schedules recordings for guests that were adopted, migrated to this host or started manually.
   * @param active the guests that the protocol has just been told are running or paused
   */
  onPolled(active: Iterable<GuestId>): void {
    for (const guest of active) if (this.#inputs.get(guest)?.isLive !== true) this.request(guest);
    this.home.onPolled(this.#ports.records.guests);
  }

  /**
   * Records that the hypervisor is about to lose the guest's history for a migration, and returns that history. Whoever
   * runs the guest next puts it back, even after a crash. The caller must call {@link reattachHistory} in any case.
   */
  *detachHistory(guest: GuestId): Task<GuestHistory> {
    this.history.migrating.add(guest);
    yield* this.#queues.inTurn(guest, this.#record(guest, "change"));
    const { history, isHistoryDetached } = this.#ports.records.get(guest)?.extension ?? {};
    if (history === undefined || !isHistoryDetached)
      throw new Refusal("its snapshots and checkpoints could not be recorded");
    return history;
  }

  *reattachHistory(guest: GuestId): Task {
    if (this.history.migrating.delete(guest)) yield* this.#tryRecord(guest, "change");
  }

  /** The guest has migrated live to this host. A shared disk is never copied, so it is still the recorded one. */
  onArrived(guest: GuestId): void {
    this.#origins.set(guest, "migration");
  }

  /** A commit has ended. If the guest stops before it is recorded, its definition is rightly below the overlay. */
  onMerged(guest: GuestId): void {
    if (this.#isRecorded(guest)) this.#merged.set(guest, {});
  }

  /** The caller then requests a recording of every promised guest. */
  tick(): void {
    for (const guest of this.#incomplete) this.#inputs.delete(guest);
    this.#incomplete.clear();
    for (const guest of [...this.#inputs.keys(), ...this.#problems.keys()]) if (!this.#owns(guest)) this.#forget(guest);
    for (const notes of [this.#origins, this.#merged])
      for (const guest of notes.keys())
        if (!this.#ports.guest(guest) && !this.#ports.records.get(guest)) notes.delete(guest);
  }

  stop(): void {
    this.#isStopped = true;
    this.#due.clear();
    this.home.stop();
    for (const guest of [...this.#watches.keys()]) this.#forget(guest);
  }

  /**
   * The guest was started paused. It resumes only after it has been recorded and, if its data changed, a majority has
   * the record's version. A failed recording is repeated at each poll.
   */
  *recordStart(guest: GuestId): Task {
    this.#origins.set(guest, "start");
    yield* this.#recordPaused(guest);
  }

  *#recordPaused(guest: GuestId): Task {
    if (!this.#isRecorded(guest)) return;
    this.#active.set(guest, this.#active.get(guest) === true);
    yield* this.#recordAwaited(guest, "start");
  }

  /**
   * Records the guests that have started or stopped. Must be called before the protocol sees the poll, because the
   * protocol would resume or release them immediately. A shutdown changes TPM state, for example.
   */
  beforePoll(active: readonly PolledGuest[]): void {
    // The guests that stopped while no agent ran are unknown. The policy may not have loaded yet.
    const unknown = this.#hasPolled ? [] : [...this.#ports.promisedGuests(), ...this.#ports.records.guests];
    for (const guest of unknown) this.#active.set(guest, false);
    this.#hasPolled = true;
    const names = new Set(active.map(({ guest }) => guest));
    for (const [guest, hasRun] of this.#active) {
      if (names.has(guest)) continue;
      this.#forget(guest);
      this.#origins.set(guest, "start");
      if (this.#isRecorded(guest)) run(this.#recordAwaited(guest, hasRun ? "end of run" : "stop"));
      else if (this.#failedStarts.delete(guest)) this.#endWait(guest);
    }
    for (const { guest, isPaused } of active) {
      if (isPaused && this.#isRecorded(guest)) {
        if (this.#needsStartRecord(guest)) run(this.#recordPaused(guest));
      } else if (this.#failedStarts.delete(guest)) this.#endWait(guest);
    }
  }

  /**
   * Records the last firmware state of the guests that the dead-man has frozen for good. Must be called before the
   * protocol learns of them, because it would release them immediately.
   */
  beforeSurrender(guests: readonly GuestId[]): void {
    const before = this.#surrendered;
    if (before.size > 0 || guests.length > 0) this.#surrendered = new Set(guests);
    for (const guest of guests) {
      if (before.has(guest) || !this.#isRecorded(guest)) continue;
      const hasLocalFirmware = this.#ports.records.get(guest)?.firmware.some(({ shared }) => !shared) === true;
      if (hasLocalFirmware) run(this.#recordAwaited(guest, "surrender"));
      else this.#endWait(guest);
    }
  }

  #needsStartRecord(guest: GuestId): boolean {
    if (this.#surrendered.has(guest)) return false;
    const awaited = this.#awaited.get(guest);
    // A poll that began before the start has reported the guest as off.
    if (awaited !== undefined) return awaited.occasion !== "start";
    // A guest that has already run here gains nothing by staying paused until its record is written.
    if (this.#active.get(guest) === true) return false;
    // The agent may have exited before it recorded the start.
    return this.#failedStarts.has(guest) || this.#ports.guest(guest)?.needsRecord === true;
  }

  *#recordAwaited(guest: GuestId, occasion: Occasion): Task {
    const ports = this.#ports;
    const awaited = { occasion };
    this.#awaited.set(guest, awaited);
    const problem = this.#failedStarts.has(guest) ? this.#problems.get(guest) : undefined;
    ports.handle({ kind: "recording", guest, awaits: problem ?? "its state is being recorded" });
    const isRecorded = yield* this.#tryRecord(guest, occasion);
    // Without a record of this start, a failover would not know which data the guest writes from now on.
    const risksData = this.#active.get(guest) !== true && ports.hasMemory(guest) && !ports.isDisposable(guest);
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

  /**
   * Updates only the replicas in a guest's record with the result of `find`, because before a start this host's
   * definition may be older than the record's. `find` runs in the guest's queue. The voters learn of the new version
   * afterward.
   */
  amendReplicas(
    guest: GuestId,
    find: () => Task<readonly RecordedReplicas[]>,
    isRetained?: (resource: string) => boolean,
  ): Task {
    return this.#queues.inTurn(guest, this.#writer.amend(guest, find, isRetained));
  }

  /** Embedded and test guests write no data, so they are recorded only if the policy lacks their definition. */
  #isRecorded(guest: GuestId): boolean {
    const ports = this.#ports;
    // A guest that has left policy keeps running under its claim, and may return.
    const isKnown = ports.isHosted(guest) || ports.records.get(guest) !== undefined;
    return isKnown && (ports.needsDefinition(guest) || ports.hasMemory(guest)) && this.#owns(guest);
  }

  #owns(guest: GuestId): boolean {
    return this.#ports.guest(guest)?.owned === true;
  }

  *#work(): Task {
    for (const guest of this.#due) {
      this.#due.delete(guest);
      yield* this.#tryRecord(guest, "change");
    }
    this.#workers -= 1;
  }

  /** @returns false if the recording failed */
  *#tryRecord(guest: GuestId, occasion: Occasion): Task<boolean> {
    const outcome = yield* attempt(this.#queues.inTurn(guest, this.#record(guest, occasion)));
    if (!outcome.ok) this.#report(guest, outcome.error);
    return outcome.ok;
  }

  #report(guest: GuestId, error: unknown): void {
    const text = `the state of ${guest} could not be recorded: ${reasonOf(error)}`;
    if (!this.#isStopped && this.#problems.get(guest) !== text)
      this.#ports.log({ level: "warning", code: "DEFINITION", guest, text });
    this.#problems.set(guest, text);
  }

  *#record(guest: GuestId, occasion: Occasion): Task {
    const merged = this.#merged.get(guest);
    const found = yield* this.#read(guest, occasion);
    if (found === undefined) return;
    const wasMerging = merged !== undefined || this.#ports.records.get(guest)?.extension?.isCommitting === true;
    const read = wasMerging && occasion !== "surrender" ? { ...found, active: found.active ?? found.inactive } : found;
    const jobs = read.active?.includes("<disk ") === true ? yield* this.#ports.runningJobs(guest) : undefined;
    const inputs = { ...read, jobs, history: occasion === "surrender" ? {} : yield* this.history.read(guest) };
    const isKnown = this.#ports.records.get(guest)?.applied === true && isSameValue(inputs, this.#inputs.get(guest));
    if (isKnown && occasion === "change" && merged === undefined) return;
    this.#inputs.set(guest, inputs);
    try {
      if (!inputs.isLive && occasion !== "surrender") this.home.watch(guest);
      const isSameRun = this.#continuesRecordedRun(guest, inputs.epoch, occasion);
      const images = inputs.isLive && this.#origins.has(guest) ? "new run" : "same run";
      const {
        content: described,
        changing,
        isIncomplete,
      } = yield* describe(this.#ports, guest, inputs, { isSameRun, images });
      const hasRun = inputs.active !== undefined && { off: undefined, renamedFrom: undefined };
      // The release then requires a record that tells the next owner to ask this host for later changes.
      const isKeptOff = !inputs.isLive && occasion !== "change" && this.home.isKeptOff(guest);
      const content = extended(described, { ...inputs.history, ...hasRun, ...(isKeptOff && { off: "stopped" }) });
      if (isIncomplete) this.#incomplete.add(guest);
      if (inputs.isLive) this.#watch(guest, changing);
      yield* this.#writer.commit(guest, content, inputs.epoch, occasion === "start");
      if (this.#merged.get(guest) === merged) this.#merged.delete(guest);
      if (inputs.isLive && this.#active.has(guest)) this.#origins.delete(guest);
    } catch (error) {
      this.#inputs.delete(guest);
      throw error;
    }
  }

  #continuesRecordedRun(guest: GuestId, epoch: number, occasion: Occasion): boolean {
    const [origin, held] = [this.#origins.get(guest), this.#ports.records.get(guest)];
    // A poll that finds a migrated guest still paused records it like a start.
    if (origin === "migration") return occasion === "change" || occasion === "start";
    if (origin !== undefined || occasion !== "change") return false;
    return held?.host === versionHost(this.#ports.self) && held.epoch >= epoch;
  }

  /** Returns undefined while the hypervisor's copy may be older than the record. */
  *#read(guest: GuestId, occasion: Occasion): Task<Inputs | undefined> {
    const ports = this.#ports;
    const view = ports.guest(guest);
    if (view?.owned !== true) return undefined;
    const isStart = occasion === "start";
    const isLive = isStart || (occasion === "change" && this.#isLive(guest));
    const held = ports.records.get(guest);
    // A fenced owner may know its successor's claim. A record under that epoch could outrank the successor's.
    const epoch = view.claim?.owner === ports.self ? view.claim.epoch : 0;
    const isOwn = held?.host === versionHost(ports.self);
    if (!isStart && this.#writer.isSuperseded(guest, epoch)) return undefined;
    if (!isLive) {
      const isSettled = isOwn && held.applied && isRecordCurrent(held, view.record?.version);
      // A restarted agent may have lost its last record. Any record of its own under this claim shows that the guest
      // ran here, even one that a peer has sent back, unless it only marks a replica before the start.
      const ranHere = isOwn && held.epoch === epoch && (held.applied || held.replicas === undefined);
      const hasRun = occasion === "end of run" || (occasion === "stop" && ranHere);
      if (!isSettled && !hasRun) return undefined;
      // Neither the frozen process nor its lost disks would respond.
      if (isSettled && occasion === "surrender") return { epoch, isLive, inactive: held.xml, active: undefined };
      const read = yield* attempt(ports.definition(guest, "inactive"));
      // The last firmware state is worth recording even if the hypervisor has stopped responding.
      const inactive = !read.ok && isSettled && occasion !== "change" ? held.xml : unwrap(read);
      if (inactive === undefined) return undefined;
      // A change that was queued while the guest ran is recorded before its stop.
      const hasRunSince = hasRun || this.#awaited.get(guest)?.occasion === "end of run";
      return { epoch, isLive, inactive, active: isSettled ? undefined : inactive, hasRunSince };
    }
    const [inactive, active] = yield* all([ports.definition(guest, "inactive"), ports.definition(guest, "active")]);
    // For a domain that has just stopped, libvirt returns the inactive definition, which has no `id`.
    const running = /^<domain\b[^>]*\sid=/.test(active ?? "") ? active : undefined;
    if (running === undefined && !isOwn && ports.hasMemory(guest)) return undefined;
    return inactive === undefined ? undefined : { epoch, isLive, inactive, active: running, hasRunSince: true };
  }

  /** A paused copy in phase `starting` may be a stale one that is about to be destroyed. */
  #isLive(guest: GuestId): boolean {
    const phase = this.#ports.isActive(guest) ? this.#ports.guest(guest)?.phase : undefined;
    return phase !== undefined && !["starting", "isolated", "unknown"].includes(phase);
  }

  #watch(guest: GuestId, firmware: readonly RecordedFirmware[]): void {
    if (this.#watches.has(guest) || this.#isStopped || firmware.length === 0) return;
    const changed = () => {
      this.#inputs.delete(guest);
      this.request(guest);
    };

    const paths = firmware.flatMap(({ path, shared }) => (shared ? [] : [path]));
    try {
      this.#watches.set(guest, this.#ports.watch(paths, changed));
    } catch (error) {
      this.#incomplete.add(guest);
      this.#report(guest, error);
      return;
    }
    // The firmware state may have changed between the read and the start of the watch.
    changed();
  }

  #forget(guest: GuestId): void {
    this.#watches.get(guest)?.();
    this.#watches.delete(guest);
    this.#active.delete(guest);
    this.#problems.delete(guest);
    this.#inputs.delete(guest);
  }
}
