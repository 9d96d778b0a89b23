/** Records an owned guest's definition, disks and firmware state at each start and after each change. */
import {
  type GuestId,
  hasSoleReplica,
  isRecordCurrent,
  nextStateVersion,
  type RecordedReplicas,
  versionHost,
} from "@berth/claims";
import { reasonOf } from "@berth/model/reason-of";
import type { BasePorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import { type ReplicaSources, replicasOf } from "../replicas-of.ts";
import { isSameValue } from "../same-value.ts";
import type { RecordedFirmware, StateRecord, StoredRecord } from "../state-record.ts";
import { all, attempt, run, type Task, TaskQueues, within } from "../task.ts";
import { type Content, type Definitions, type DescribePorts, describe } from "./describe.ts";

export interface RecorderPorts extends BasePorts, DescribePorts, ReplicaSources {
  readonly records: Pick<RecordStore, "get" | "offer">;
  /** Whether policy promises the guest, and it runs on the fleet's hosts. */
  isHosted(guest: GuestId): boolean;
  /** Whether policy names the guest without defining it. */
  needsDefinition(guest: GuestId): boolean;
  /** Whether the last poll found the guest active. */
  isActive(guest: GuestId): boolean;
  /** Undefined if the hypervisor has no such domain. Fails if it does not respond or withholds passwords. */
  definition(guest: GuestId, which: "active" | "inactive"): Task<string | undefined>;
  /** Calls `changed` whenever one of the paths changes. Throws if it cannot. @returns a function that ends the watch */
  watch(paths: readonly string[], changed: () => void): () => void;
  publish(record: StateRecord): void;
  recordChanged(guest: GuestId): void;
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
}

/** Interval of the scan for changes that raise no event. */
export const recorderTickMs = 30_000;
/** Delay before recording, since changes come in bursts. */
const debounceMs = 20;
/** How long the report of a stopped guest waits for the guest's final record. */
const finalRecordMs = 2_000;
const concurrency = 8;

export class Recorder {
  readonly #ports: RecorderPorts;
  readonly #inputs = new Map<GuestId, Inputs>();
  readonly #watches = new Map<GuestId, () => void>();
  readonly #queues = new TaskQueues<GuestId>();
  /** Guests to record again at the next tick, even if their definitions are unchanged. */
  readonly #incomplete = new Set<GuestId>();
  readonly #due = new Set<GuestId>();
  readonly #problems = new Map<GuestId, string>();
  #workers = 0;
  #isStopped = false;

  constructor(ports: RecorderPorts) {
    this.#ports = ports;
  }

  /** Schedules a recording because the guest may have changed. Cheap if it has not. */
  request(guest: GuestId): void {
    if (this.#isStopped || !this.#isRecorded(guest)) return;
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
  }

  /** The caller then requests a recording of every promised guest. */
  tick(): void {
    for (const guest of this.#incomplete) this.#inputs.delete(guest);
    this.#incomplete.clear();
    for (const guest of [...this.#inputs.keys(), ...this.#problems.keys()]) if (!this.#owns(guest)) this.#forget(guest);
  }

  stop(): void {
    this.#isStopped = true;
    this.#due.clear();
    for (const guest of [...this.#watches.keys()]) this.#forget(guest);
  }

  /** The guest was started paused. If its data changed, it resumes only once a majority has the record's version. */
  *recordStart(guest: GuestId): Task {
    this.#inputs.delete(guest);
    if (this.#isRecorded(guest)) yield* this.#tryRecord(guest, true);
  }

  /**
   * Writes the final record of stopped guests, since a shutdown changes TPM state. Must end before the protocol sees
   * the poll, because the protocol releases a stopped guest immediately.
   */
  *recordStopped(active: readonly PolledGuest[]): Task {
    const names = new Set(active.map(({ guest }) => guest));
    const stopped = [...this.#watches.keys()].filter((guest) => !names.has(guest));
    for (const guest of stopped) this.#forget(guest);
    // The protocol also resumes a paused guest immediately, even if the agent exited before recording its start.
    const started = active.filter(({ guest, isPaused }) => isPaused && this.#ports.guest(guest)?.needsRecord);
    const tasks = [
      ...stopped.map((guest) => this.#tryRecord(guest)),
      ...started.map(({ guest }) => this.recordStart(guest)),
    ];
    if (tasks.length > 0) yield* within(this.#ports, finalRecordMs, all(tasks));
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
    return this.#queues.inTurn(guest, this.#amend(guest, find, isRetained));
  }

  *#amend(
    guest: GuestId,
    find: () => Task<readonly RecordedReplicas[]>,
    isRetained: ((resource: string) => boolean) | undefined,
  ): Task {
    const ports = this.#ports;
    const first = ports.records.get(guest) === undefined ? yield* this.#describeDefined(guest) : undefined;
    const found = yield* find();
    const replicas = replicasOf(ports, guest).amended(found, isRetained);
    const [view, held] = [ports.guest(guest), ports.records.get(guest)];
    const base = held ?? first;
    if (replicas === undefined || base === undefined || this.#isStopped) return;
    const { replicas: _before, ...rest } = { applied: true, ...base };
    const next = nextStateVersion(ports.self, view?.claim?.epoch ?? 0, held, view?.record?.version);
    const record = { ...rest, ...next, ...(replicas.length > 0 && { replicas }) };
    this.#inputs.delete(guest);
    yield* this.#store(record);
    this.#announce(record, false);
    this.#logReplicas(guest, held?.replicas ?? [], replicas);
  }

  #logReplicas(guest: GuestId, before: readonly RecordedReplicas[], after: readonly RecordedReplicas[]): void {
    for (const { resource, only, stale } of after) {
      const earlier = before.find((pair) => pair.resource === resource);
      if (earlier?.only === only && earlier?.stale === stale) continue;
      const lacking =
        only === undefined ? stale && `the replica on ${stale} has failed` : `only the replica on ${only} is current`;
      const text = `${guest}: ${lacking ?? "both replicas are current again"} (${resource})`;
      this.#ports.log({ level: lacking === undefined ? "info" : "warning", code: "REPLICA", guest, text });
    }
  }

  *#describeDefined(guest: GuestId): Task<Content | undefined> {
    const inactive = yield* this.#ports.definition(guest, "inactive");
    if (inactive === undefined) return undefined;
    return (yield* describe(this.#ports, guest, { inactive, active: undefined })).content;
  }

  /** Embedded and test guests write no data, so they are recorded only if the policy lacks their definition. */
  #isRecorded(guest: GuestId): boolean {
    const ports = this.#ports;
    return ports.isHosted(guest) && (ports.needsDefinition(guest) || ports.hasMemory(guest)) && this.#owns(guest);
  }

  #owns(guest: GuestId): boolean {
    return this.#ports.guest(guest)?.owned === true;
  }

  *#work(): Task {
    for (const guest of this.#due) {
      this.#due.delete(guest);
      yield* this.#tryRecord(guest);
    }
    this.#workers -= 1;
  }

  *#tryRecord(guest: GuestId, isStart = false): Task {
    const outcome = yield* attempt(this.#queues.inTurn(guest, this.#record(guest, isStart)));
    if (!outcome.ok) this.#report(guest, outcome.error);
  }

  #report(guest: GuestId, error: unknown): void {
    const text = `the state of ${guest} could not be recorded: ${reasonOf(error)}`;
    if (!this.#isStopped && this.#problems.get(guest) !== text)
      this.#ports.log({ level: "warning", code: "DEFINITION", guest, text });
    this.#problems.set(guest, text);
  }

  *#record(guest: GuestId, isStart: boolean): Task {
    const inputs = yield* this.#read(guest, isStart);
    if (inputs === undefined) return;
    if (this.#ports.records.get(guest)?.applied === true && isSameValue(inputs, this.#inputs.get(guest))) return;
    this.#inputs.set(guest, inputs);
    try {
      const { content, changing, isIncomplete } = yield* describe(this.#ports, guest, inputs);
      if (isIncomplete) this.#incomplete.add(guest);
      this.#watch(guest, changing);
      yield* this.#commit(guest, content, inputs.epoch, isStart);
    } catch (error) {
      this.#inputs.delete(guest);
      throw error;
    }
  }

  /** Returns undefined while the hypervisor's copy may be older than the record. */
  *#read(guest: GuestId, isStart: boolean): Task<Inputs | undefined> {
    const ports = this.#ports;
    const view = ports.guest(guest);
    if (view?.owned !== true) return undefined;
    // A paused copy in phase `starting` may be a stale one that is about to be destroyed.
    const isLive = isStart || (ports.isActive(guest) && !["starting", "isolated", "unknown"].includes(view.phase));
    const held = ports.records.get(guest);
    // A fenced owner may know its successor's claim. A record under that epoch could outrank the successor's.
    const epoch = view.claim?.owner === ports.self ? view.claim.epoch : 0;
    const isOwn = held?.host === versionHost(ports.self);
    // Another host has recorded the guest under a later claim, which this host has not seen yet.
    if (!isStart && !isOwn && Math.max(epoch, view.record?.version.epoch ?? 0) < (held?.epoch ?? 0)) return undefined;
    if (!isLive && !(isOwn && held.applied && isRecordCurrent(held, view.record?.version))) return undefined;
    const [inactive, active] = yield* all([
      ports.definition(guest, "inactive"),
      ...(isLive ? [ports.definition(guest, "active")] : []),
    ]);
    // For a domain that has just stopped, libvirt returns the inactive definition, which has no `id`.
    const running = /^<domain\b[^>]*\sid=/.test(active ?? "") ? active : undefined;
    if (running === undefined && !isOwn && ports.hasMemory(guest)) return undefined;
    return inactive === undefined ? undefined : { epoch, isLive, inactive, active: running };
  }

  *#commit(guest: GuestId, described: Content, epoch: number, isStart: boolean): Task {
    const ports = this.#ports;
    const view = ports.guest(guest);
    if (view?.owned !== true || this.#isStopped) return;
    const held = ports.records.get(guest);
    const content =
      held?.replicas === undefined ? described : { ...described, replicas: replicasOf(ports, guest).recorded };
    const next = nextStateVersion(ports.self, epoch, held, view.record?.version);
    const isOwn = held !== undefined && held.host === next.host && held.epoch === next.epoch;
    const isSame = isOwn && isSameValue({ ...held, serial: next.serial }, { ...content, ...next, applied: true });
    const isCurrent = isSame && isRecordCurrent(held, view.record?.version);
    const record = isCurrent ? held : { ...content, ...next, applied: true };
    if (!isCurrent) yield* this.#store(record);
    const hasState = content.disks.length + content.firmware.length > 0;
    const isOtherData =
      held?.host !== next.host ||
      held.serial !== view.record?.version.serial ||
      !isSameValue(held.disks, content.disks);
    this.#announce(record, isStart && hasState && isOtherData);
  }

  /** Persists the record before publishing it: after a crash, the voters must not name a record that no host has. */
  *#store(record: StoredRecord): Task {
    const outcome = yield* attempt(this.#ports.records.offer(record));
    if (!outcome.ok) this.#report(record.guest, outcome.error);
    this.#ports.publish(record);
    this.#ports.recordChanged(record.guest);
  }

  #announce({ guest, epoch, serial, host, replicas }: StateRecord, blocksResume: boolean): void {
    this.#ports.handle({
      kind: "recorded",
      guest,
      version: { epoch, serial, host },
      blocksResume,
      ...(hasSoleReplica(replicas) && { hasSoleReplica: true }),
    });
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
    this.#problems.delete(guest);
    this.#inputs.delete(guest);
  }
}
