import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";

/**
 * Simulates one host's disk: a table of records, written in atomic batches.
 *
 * A batch that is being synced at a power loss survives or is lost at random. An agent crash does not affect a batch
 * that was handed to the kernel. With the fault `lying`, the disk acknowledges syncs but loses the data at a power
 * loss. That fault is outside the protocol's assumptions and is run separately.
 */
export interface DiskWrite {
  readonly key: string;
  /** The new value, or undefined to delete the record. */
  readonly value: unknown;
}

interface Batch {
  readonly writes: readonly DiskWrite[];
  readonly synced: () => void;
  settled: boolean;
}

/** A write that a lying disk has only cached. `value` is the previous value, and `atMs` the time of the write. */
interface Cached extends DiskWrite {
  readonly atMs: number;
}

/** Even a lying disk writes back its cache within this time. */
const writeBackMs = 10_000;

/** Observes a disk's durable writes, from which the oracle reads registers and fences. */
export interface DiskListener {
  /** @param batch all writes that became durable together with this one */
  written(key: string, value: unknown, batch: readonly DiskWrite[]): void;
}

export class Disk {
  readonly records = new Map<string, unknown>();
  lying = false;
  /** Extra latency of every sync. */
  slowMs = 0;
  /** Extra latency of writing a state record, which is a file of its own. */
  recordSlowMs = 0;
  /** Number of faults that make the writes of state records fail. */
  recordFailures = 0;
  steady = false;
  #unsynced: Cached[] = [];
  #busyUntilMs = 0;
  #lastSyncMs = 0;
  #inFlight = new Set<Batch>();
  #queue: EventQueue;
  #random: Prng;
  #listener: DiskListener;
  #settle = (batch: Batch): void => {
    if (batch.settled) return;
    batch.settled = true;
    this.#inFlight.delete(batch);
    this.#apply(batch.writes);
    batch.synced();
  };

  constructor(queue: EventQueue, random: Prng, listener: DiskListener) {
    this.#queue = queue;
    this.#random = random;
    this.#listener = listener;
  }

  /** Returns when all pending batches will be durable, or `nowMs` if none is pending. */
  settledAtMs(nowMs: number): number {
    return this.#inFlight.size === 0 ? nowMs : this.#busyUntilMs;
  }

  /** Returns the value that a record will have once the pending batches are durable. */
  eventual(key: string): unknown {
    let value = this.records.get(key);
    for (const { writes } of this.#inFlight) for (const write of writes) if (write.key === key) value = write.value;
    return value;
  }

  /** Writes a batch; `synced` is called when it is durable, and never if the host loses power first. */
  write(writes: readonly DiskWrite[], synced: () => void): void {
    const batch: Batch = { writes, synced, settled: false };
    this.#inFlight.add(batch);
    const typical = this.steady ? 0.5 : this.#random.longTail(0.5, 17);
    const { nowMs } = this.#queue;
    // Batches complete in order. Those that wait for a slow disk share one sync, as in the agent's store.
    if (this.slowMs === 0 || this.#lastSyncMs <= nowMs) {
      this.#lastSyncMs = Math.max(this.#busyUntilMs, nowMs);
      this.#busyUntilMs = this.#lastSyncMs + typical + this.slowMs;
    }
    this.#queue.at(this.#busyUntilMs, this.#settle, batch);
  }

  /** Simulates a power loss: a random prefix of the pending batches survives, and a lying disk loses its cache. */
  powerLoss(): void {
    let reached = true;
    for (const batch of this.#inFlight) {
      batch.settled = true;
      reached &&= this.#random.chance(0.5);
      if (reached) this.#apply(batch.writes);
    }
    this.#inFlight.clear();
    this.#busyUntilMs = 0;
    this.#lastSyncMs = 0;
    const { nowMs } = this.#queue;
    for (const { key, value, atMs } of this.#unsynced.reverse())
      if (nowMs - atMs < writeBackMs) this.#put(key, value, []);
    this.#unsynced = [];
  }

  wipe(): void {
    for (const batch of this.#inFlight) batch.settled = true;
    this.#inFlight.clear();
    this.records.clear();
    this.#unsynced = [];
  }

  #apply(writes: readonly DiskWrite[]): void {
    for (const { key, value } of writes) {
      if (this.lying) this.#unsynced.push({ key, value: this.records.get(key), atMs: this.#queue.nowMs });
      this.#put(key, value, writes);
    }
  }

  #put(key: string, value: unknown, batch: readonly DiskWrite[]): void {
    if (value === undefined) this.records.delete(key);
    else this.records.set(key, value);
    this.#listener.written(key, value, batch);
  }
}
