import { compareStateVersions, type GuestId } from "@berth/claims";
import { isComplete, type StoredRecord } from "./state-record.ts";
import { immediately, type Task, TaskQueues } from "./task.ts";

export interface StorePorts {
  /** Atomic and durable. */
  write(record: StoredRecord): Task;
  /** Durable. */
  remove(guests: readonly GuestId[]): Task;
}

/**
 * Stores the newest state record of each guest. This host may have the last copy of a record, so only the records of
 * former guests are discarded. Writes are serialized, which leaves the other I/O threads to the voter. A record that
 * cannot be written is still kept in memory.
 */
export class RecordStore {
  readonly #ports: StorePorts;
  readonly #records: Map<GuestId, StoredRecord>;
  readonly #unwritten = new Set<GuestId>();
  readonly #changes = new TaskQueues<"disk">();

  constructor(ports: StorePorts, stored: readonly StoredRecord[]) {
    this.#ports = ports;
    this.#records = new Map(stored.map((record) => [record.guest, record]));
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.#records.get(guest);
  }

  get guests(): readonly GuestId[] {
    return [...this.#records.keys()];
  }

  places(except: GuestId): readonly string[] {
    return [...this.#records.values()].flatMap(({ guest, disks }) =>
      guest === except ? [] : disks.map(({ source }) => source.place),
    );
  }

  /**
   * Stores a record if it is newer than the current one or adds its missing firmware state. The record takes effect
   * before it is written. Errors of the write propagate.
   */
  *offer(record: StoredRecord): Task<boolean> {
    const { guest } = record;
    const held = this.#records.get(guest);
    const order = held === undefined ? 1 : compareStateVersions(record, held);
    const completes = order === 0 && held !== undefined && !isComplete(held) && isComplete(record);
    if (order <= 0 && !completes) return false;
    this.#records.set(guest, record);
    this.#unwritten.add(guest);
    yield* this.#changes.inTurn("disk", this.#writeNewest(guest));
    return true;
  }

  /** Skips replaced records. A record stays visible until its removal is durable. Errors of the removal propagate. */
  *discard(records: readonly StoredRecord[]): Task {
    if (records.length > 0) yield* this.#changes.inTurn("disk", this.#remove(records));
  }

  /** In memory only: the following start writes a new record, and after a crash the definition is restored again. */
  markApplied(record: StoredRecord): void {
    if (this.#records.get(record.guest) === record) this.#records.set(record.guest, { ...record, applied: true });
  }

  /** Ends when all changes so far have been written or have failed. */
  settled(): Task {
    return this.#changes.inTurn(
      "disk",
      immediately(() => {}),
    );
  }

  *#writeNewest(guest: GuestId): Task {
    const record = this.#records.get(guest);
    if (this.#unwritten.delete(guest) && record !== undefined) yield* this.#ports.write(record);
  }

  *#remove(records: readonly StoredRecord[]): Task {
    const guests = records.filter((record) => this.#records.get(record.guest) === record).map(({ guest }) => guest);
    yield* this.#ports.remove(guests);
    for (const guest of guests) if (!this.#unwritten.has(guest)) this.#records.delete(guest);
  }
}
