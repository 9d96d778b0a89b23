/** Records an owned guest's definition, disks and firmware state at each start and after each change. */

import {
  type DiskSwitch,
  type GuestId,
  isRecordCurrent,
  liveDisksIn,
  type RecordedReplicas,
  type SwitchBarrier,
  switchesOf,
  versionHost,
} from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import { meantRecord } from "../identity/promise-meaning.ts";
import type { HistoryPorts } from "../ports.ts";
import { type ExtensionChange, extended, type GuestHistory } from "../record-extension.ts";
import type { RecordStore } from "../record-store.ts";
import { Refusal } from "../refusal.ts";
import { isSameValue } from "../same-value.ts";
import { finishedSwitches, showsMerge } from "../start/switch-check.ts";
import type { RecordedFirmware, StateRecord } from "../state-record.ts";
import { attempt, run, sleep, type Task, TaskQueues, within } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { type Content, describe } from "./describe.ts";
import type { RunningJobs } from "./describe-images.ts";
import { finalSizes, resizedGuests } from "./describe-sizes.ts";
import { HistoryKeeper } from "./history-keeper.ts";
import { type HomePorts, HomeRecorder } from "./home-recorder.ts";
import { isGuestLive, type Occasion, type OwnedDefinitions, readDefinitions } from "./read-definitions.ts";
import { RecordWriter } from "./record-writer.ts";
import { type GatePorts, type PolledGuest, RecordingGate } from "./recording-gate.ts";

export interface RecorderPorts extends HomePorts, GatePorts, HistoryPorts {
  readonly records: HomePorts["records"] & Pick<RecordStore, "guests">;
  /** Whether policy promises the guest, and it runs on the fleet's hosts. */
  isHosted(guest: GuestId): boolean;
  /** Whether policy names the guest without defining it. */
  needsDefinition(guest: GuestId): boolean;
  runningJobs(guest: GuestId): Task<RunningJobs | undefined>;
  /** The dead-man's watch for unrecorded changes. Absent where no dead-man can see a guest's disks. */
  readonly switches?: {
    isInOwnJob(guest: GuestId): boolean;
    barriers(record: StateRecord): Task<ReadonlyMap<string, SwitchBarrier | undefined>>;
    firmwareStamp(guest: GuestId): Task<string | undefined>;
    onRecorded(guest: GuestId, recording: Recording): void;
  };
}

/** What a record was last compared with. */
export interface Recording {
  readonly isLive: boolean;
  readonly firmwareStamp: string | undefined;
  readonly active: string | undefined;
}

/** The inputs of the last recording. While they are unchanged, nothing is parsed or inspected. */
interface Inputs extends OwnedDefinitions {
  readonly history?: ExtensionChange;
}

/** Interval of the scan for changes that raise no event. */
export const recorderTickMs = 30_000;
/** Delay before recording, since changes come in bursts. */
const debounceMs = 20;
const concurrency = 8;
const lostRecordMs = 10_000;
/** The release of a stopped guest waits this long for the last sizes of its disks, whose storage may hang. */
const finalSizesMs = 2_000;

export class Recorder {
  readonly home: HomeRecorder;
  readonly history: HistoryKeeper;
  readonly #ports: RecorderPorts;
  readonly #writer: RecordWriter;
  readonly #gate: RecordingGate;
  readonly #inputs = new Map<GuestId, Inputs>();
  readonly #watches = new Map<GuestId, () => void>();
  readonly #queues = new TaskQueues<GuestId>();
  /** Guests to record again at the next tick, even if their definitions are unchanged. */
  readonly #incomplete = new Set<GuestId>();
  readonly #due = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();
  /** How each guest's process on this host was created, until its record describes that process. */
  readonly #origins = new Map<GuestId, "start" | "migration">();
  /** A token for each guest's latest block commit, kept until the resulting disks are recorded. */
  readonly #merged = new Map<GuestId, object>();
  readonly #beganMs: number;
  #workers = 0;
  #isStopped = false;

  constructor(ports: RecorderPorts) {
    this.#ports = ports;
    this.#beganMs = ports.nowMs();
    const report = (guest: GuestId, error: unknown) => this.#report(guest, error);
    this.#writer = new RecordWriter(ports, {
      isStopped: () => this.#isStopped,
      onAmending: (guest) => this.#inputs.delete(guest),
      report,
    });
    this.#gate = new RecordingGate(ports, {
      problems: this.#problems,
      isRecorded: (guest) => this.#isRecorded(guest),
      tryRecord: (guest, occasion) => this.#tryRecord(guest, occasion),
      onGuestStopped: (guest) => {
        this.#forget(guest);
        this.#origins.set(guest, "start");
      },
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
      isRunning: () => this.#gate.hasPolled && !this.#isStopped,
      report,
    });
  }

  /** Schedules a recording because the guest may have changed. Cheap if it has not. */
  request(guest: GuestId): void {
    this.home.request(guest);
    if (this.#isStopped || !this.#isRecorded(guest)) return;
    if (isGuestLive(this.#ports, guest)) this.#gate.active.set(guest, true);
    this.#due.add(guest);
    if (this.#workers >= concurrency) return;
    this.#workers += 1;
    this.#ports.after(debounceMs, () => run(this.#work()));
  }

  /** Records the guest even if its definitions are unchanged, because the policy that has produced them is noted later. */
  onPolicyApplied(guest: GuestId): void {
    this.#inputs.delete(guest);
    this.request(guest);
  }

  /** Policy may have followed a guest to its new image, which changes no definition. */
  onPolicyChanged(changed: readonly GuestId[] = this.#ports.records.guests): void {
    for (const guest of changed) {
      const versions = this.#ports.records.get(guest)?.extension?.diskVersions;
      if (versions && Object.values(versions).some(({ is }) => is === "stated")) this.onPolicyApplied(guest);
    }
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

  /** Notes a live migration to this host. Shared disks are never copied, so they keep their identity. */
  onArrived(guest: GuestId): void {
    this.#origins.set(guest, "migration");
  }

  /** Notes the end of a block commit, so that a definition below the overlay is valid if the guest stops unrecorded. */
  onMerged(guest: GuestId): void {
    if (this.#isRecorded(guest)) this.#merged.set(guest, {});
  }

  /** Drops outdated and incomplete cache entries. The caller then requests a recording of every promised guest. */
  tick(): void {
    for (const guest of this.#incomplete) this.#inputs.delete(guest);
    this.#incomplete.clear();
    for (const guest of [...this.#inputs.keys(), ...this.#problems.keys()]) if (!this.#owns(guest)) this.#forget(guest);
    for (const notes of [this.#origins, this.#merged])
      for (const guest of notes.keys())
        if (!this.#ports.guest(guest) && !this.#ports.records.get(guest)) notes.delete(guest);
    run(attempt(this.#followResizes()));
  }

  stop(): void {
    this.#isStopped = true;
    this.#due.clear();
    this.home.stop();
    for (const guest of [...this.#watches.keys()]) this.#forget(guest);
  }

  /**
   * Records a guest that was started paused. It resumes only after it has been recorded and, if its data changed, a
   * majority has the record's version. A failed recording is repeated at each poll.
   */
  *recordStart(guest: GuestId): Task {
    this.#origins.set(guest, "start");
    yield* this.#gate.recordPaused(guest);
  }

  /** Ends once the record has what this host knows of the guest's last run, which a crash or a power cut may have ended. */
  *recordLastRun(guest: GuestId): Task {
    const finished = yield* this.#queues.inTurn(guest, this.#finishedSwitches(guest));
    if (finished.length > 0) yield* this.#tryRecord(guest, "change");
  }

  /**
   * Records the guests that have started or stopped. Must be called before the protocol sees the poll, because the
   * protocol would resume or release them immediately. A shutdown changes TPM state, for example.
   */
  beforePoll(active: readonly PolledGuest[]): void {
    this.#gate.beforePoll(active);
  }

  /**
   * Records the last firmware state of the guests that the dead-man has frozen for good. Must be called before the
   * protocol learns of them, because it would release them immediately.
   */
  beforeSurrender(guests: readonly GuestId[]): void {
    this.#gate.beforeSurrender(guests);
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
    if (occasion === "change") yield* this.#awaitLostRecord(guest);
    const merged = this.#merged.get(guest);
    const found = yield* readDefinitions(
      { ports: this.#ports, writer: this.#writer, gate: this.#gate },
      guest,
      occasion,
    );
    if (found === undefined) return;
    // A new record ends the barriers of the last one, so it must take over what they say.
    const finished = found.isLive || occasion === "surrender" ? [] : yield* this.#finishedSwitches(guest, occasion);
    const held = this.#ports.records.get(guest);
    const wasMerging =
      merged !== undefined || (held !== undefined && (held.extension?.isCommitting || showsMerge(finished, held)));
    const read = wasMerging && occasion !== "surrender" ? { ...found, active: found.active ?? found.inactive } : found;
    const jobs = read.active?.includes("<disk ") === true ? yield* this.#ports.runningJobs(guest) : undefined;
    const inputs = { ...read, jobs, history: occasion === "surrender" ? {} : yield* this.history.read(guest) };
    const isKnown = this.#ports.records.get(guest)?.applied === true && isSameValue(inputs, this.#inputs.get(guest));
    if (isKnown && occasion === "change" && merged === undefined) return;
    this.#inputs.set(guest, inputs);
    try {
      if (!inputs.isLive && occasion !== "surrender") this.home.watch(guest);
      const { switches } = this.#ports;
      const firmwareStamp = switches && inputs.isLive ? yield* switches.firmwareStamp(guest) : undefined;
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
      const stopped = isKeptOff && ({ off: "stopped", ...(yield* this.#finalSizes(described, occasion)) } as const);
      const switching = occasion !== "surrender" && {
        switching: inputs.isLive ? this.#switching(described, inputs.active) : missedSwitches(finished, described),
      };
      const content = extended(described, { ...inputs.history, ...hasRun, ...stopped, ...switching });
      if (isIncomplete) this.#incomplete.add(guest);
      if (inputs.isLive) this.#watch(guest, changing);
      yield* this.#writer.commit(guest, content, inputs.epoch, occasion === "start");
      if (occasion !== "surrender")
        switches?.onRecorded(guest, { isLive: inputs.isLive, firmwareStamp, active: inputs.active });
      if (this.#merged.get(guest) === merged) this.#merged.delete(guest);
      if (inputs.isLive && this.#gate.active.has(guest)) this.#origins.delete(guest);
    } catch (error) {
      this.#inputs.delete(guest);
      throw error;
    }
  }

  /** A restarted agent that has lost a running guest's record gives its peers time to return it, with the guest's id. */
  *#awaitLostRecord(guest: GuestId): Task {
    const ports = this.#ports;
    const isLost = () =>
      ports.isActive(guest) &&
      !isRecordCurrent(ports.records.get(guest), ports.guest(guest)?.record?.version) &&
      meantRecord(ports, guest) === undefined;
    while (isLost() && !this.#isStopped && ports.nowMs() < this.#beganMs + lostRecordMs) yield* sleep(ports, 100);
  }

  /** Reads no barrier at the end of a run that this agent has watched, because its storage may hang. */
  *#finishedSwitches(guest: GuestId, occasion?: Occasion): Task<readonly DiskSwitch[]> {
    const { records, switches, self } = this.#ports;
    const held = records.get(guest);
    if (switches === undefined || held?.applied !== true || held.host !== versionHost(self)) return [];
    return finishedSwitches(held, occasion === "end of run" ? [] : (yield* switches.barriers(held)).values());
  }

  #switching({ guest, disks }: Content, active: string | undefined): ExtensionChange["switching"] {
    if (active?.includes("<mirror ") !== true || this.#ports.switches?.isInOwnJob(guest) !== false) return undefined;
    const shared = disks.flatMap(({ target, source: { place }, shared }) => (shared ? { target, place } : []));
    return switchesOf(shared, liveDisksIn(active));
  }

  *#finalSizes(described: Content, occasion: Occasion): Task<ExtensionChange> {
    let change: ExtensionChange = {};
    const ports = this.#ports;
    function* measure(): Task {
      change = { sizes: yield* finalSizes(ports, described) };
    }
    // Only an agent that has seen the run end knows that nobody has had the time to replace the files.
    if (occasion === "end of run") yield* within(ports, finalSizesMs, measure());
    return change;
  }

  *#followResizes(): Task {
    const running = [...this.#inputs].flatMap(
      ([guest, { isLive }]) => (isLive && this.#ports.records.get(guest)) || [],
    );
    for (const guest of yield* resizedGuests(this.#ports, running)) {
      this.#inputs.delete(guest);
      this.request(guest);
    }
  }

  #continuesRecordedRun(guest: GuestId, epoch: number, occasion: Occasion): boolean {
    const [origin, held] = [this.#origins.get(guest), this.#ports.records.get(guest)];
    // A poll that finds a migrated guest still paused records it like a start.
    if (origin === "migration") return occasion === "change" || occasion === "start";
    if (origin !== undefined || occasion !== "change") return false;
    return held?.host === versionHost(this.#ports.self) && held.epoch >= epoch;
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
    this.#gate.active.delete(guest);
    this.#problems.delete(guest);
    this.#inputs.delete(guest);
  }
}

/** Returns the switches that the definition lacks, so that it would start on an image that the guest has left. */
function missedSwitches(finished: readonly DiskSwitch[], { xml }: Content): readonly DiskSwitch[] {
  return finished.filter(({ from }) => disksOf(xml).some(({ source }) => source.place === from));
}
