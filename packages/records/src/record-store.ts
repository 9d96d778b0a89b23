import { compareStateVersions, type GuestId } from "@berth/claims";
import { hasSameContent } from "./firmware-digest.ts";
import { bucketCount, toggleInDigests } from "./record-digests.ts";
import { idOf, type RecordedFirmware, type StoredRecord } from "./state-record.ts";
import { all, attempt, immediately, type Task, TaskQueues, unwrap } from "./task.ts";

export interface StoreEntry extends StoredRecord {
  /** Older firmware state, which is kept for as long as the record lacks its own. */
  readonly earlierFirmware?: readonly RecordedFirmware[];
  /** The last records of earlier guests of the name. They must be durable before this record replaces them. */
  readonly displaced?: readonly StoredRecord[];
}

export interface StorePorts {
  /** Writes atomically and durably. The writes of a batch run concurrently, so they can share a directory sync. */
  write(entry: StoreEntry): Task;
  /** Removes the records durably. */
  remove(guests: readonly GuestId[]): Task;
}

/** Maximum records per batch. It bounds the delay of a start, which may wait for one batch of other hosts' records. */
const batchMax = 32;

/**
 * Stores the newest state record of each guest. This host may have the last copy of a record, so only the records of
 * former guests are discarded. One batch is written at a time. A record whose write fails stays in memory for a retry.
 */
export class RecordStore {
  readonly #ports: StorePorts;
  readonly #records = new Map<GuestId, StoredRecord>();
  readonly #earlier = new Map<GuestId, readonly RecordedFirmware[]>();
  readonly #unwritten = new Set<GuestId>();
  readonly #failed = new Set<GuestId>();
  readonly #writing = new Set<StoredRecord>();
  /** The guests by each of `keysOf` their records. */
  readonly #guestsBy = new Map<string, readonly GuestId[]>();
  #displaced: readonly StoredRecord[];
  readonly #unwrittenDisplaced = new Set<StoredRecord>();
  readonly #digests: number[] = Array(bucketCount).fill(0);
  readonly #changes = new TaskQueues<"disk" | "backlog">();

  constructor(ports: StorePorts, stored: readonly StoreEntry[], displaced: readonly StoredRecord[] = []) {
    this.#ports = ports;
    this.#displaced = displaced;
    for (const { earlierFirmware = [], ...record } of stored)
      this.#keep(
        record,
        record.firmware.flatMap((entry) => copiesFor(entry, earlierFirmware)),
      );
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.#records.get(guest);
  }

  /** The newest firmware state with files that this host has for each entry of the guest's record that has none. */
  earlierFirmware(guest: GuestId): readonly RecordedFirmware[] {
    return this.#earlier.get(guest) ?? [];
  }

  /** Two hosts whose digests of a bucket are equal have the same versions of its records. */
  get digests(): readonly number[] {
    return [...this.#digests];
  }

  get guests(): readonly GuestId[] {
    return [...this.#records.keys()];
  }

  /** Whether the record of another guest names a disk at this path. */
  isDiskOfAnother(path: string, guest: GuestId): boolean {
    return this.#guestsBy.get(`disk ${path}`)?.some((user) => user !== guest) === true;
  }

  /** The records that tell of a guest with this UUID, be it their own or one that they have displaced. */
  withUuid(uuid: string): readonly StoredRecord[] {
    return this.#with(`uuid ${uuid}`);
  }

  formerlyNamed(name: GuestId): readonly StoredRecord[] {
    return this.#with(`name ${name}`);
  }

  backedBy(path: string): readonly StoredRecord[] {
    return this.#with(`base ${path}`);
  }

  withDiskAt(path: string): readonly StoredRecord[] {
    return this.#with(`disk ${path}`);
  }

  formerlyBackedBy(path: string): readonly StoredRecord[] {
    return this.#with(`former base ${path}`);
  }

  /** The paths of the recorded disks and backing images with this inode number, on whichever file system. */
  pathsWithInode(inode: string): readonly string[] {
    const images = [...this.#with(`inode ${inode}`), ...this.#displaced].flatMap(imagesOf);
    return [...new Set(images.filter((image) => image.inode === inode).map(({ path }) => path))];
  }

  withFirmwareAt(path: string): readonly StoredRecord[] {
    return this.#with(`firmware ${path}`);
  }

  /** The last record that this host has of each guest whose name has gone to another. */
  get displaced(): readonly StoredRecord[] {
    return this.#displaced;
  }

  #with(key: string): readonly StoredRecord[] {
    return this.#guestsBy.get(key)?.flatMap((guest) => this.#records.get(guest) ?? []) ?? [];
  }

  /**
   * Stores a record if it is newer than the current one. Either of the two supplies the firmware state that the other
   * names but lacks. The record takes effect before it is written. Errors of the write propagate.
   */
  *offer(record: StoredRecord): Task<boolean> {
    const { guest } = record;
    const held = this.#records.get(guest);
    const order = held === undefined ? 1 : compareStateVersions(record, held);
    const [newest, other] = held === undefined || order > 0 ? [record, held] : [held, record];
    const isSameGuest = other === undefined || idOf(other) === idOf(newest);
    const hasDisplaced = !isSameGuest && this.#setAside(other);
    const kept = isSameGuest || held === newest ? this.earlierFirmware(guest) : [];
    const others = (isSameGuest && other?.firmware) || [];
    // A displaced guest may return from a copy that has come through a witness.
    const setAside = this.#displaced.find((each) => idOf(each) === idOf(newest))?.firmware ?? [];
    const known = [...(order > 0 ? [...others, ...kept] : [...kept, ...others]), ...setAside];
    const firmware = newest.firmware.map((entry) => {
      const [same] = order === 0 ? copiesFor(entry, others) : [];
      const { files } = same ?? copiesFor(entry, known).find((each) => hasSameContent(entry, each)) ?? {};
      return files === undefined ? entry : { ...entry, files };
    });
    const isCompleted = firmware.some((entry, index) => entry !== newest.firmware[index]);
    const earlier = firmware.flatMap((entry) => copiesFor(entry, known).slice(0, 1));
    if (order <= 0 && !isCompleted && earlier.length === kept.length && !hasDisplaced) return false;
    const merged = isCompleted ? { ...newest, firmware } : newest;
    this.#keep(merged, earlier);
    this.#unwritten.add(guest);
    this.#writing.add(merged);
    try {
      // A start waits for its own record, which therefore overtakes those of all other hosts.
      yield* record.applied
        ? this.#changes.inTurn("disk", this.#writeNewest(guest))
        : this.#afterBacklog(this.#writeNewest(guest));
    } finally {
      this.#writing.delete(merged);
    }
    return true;
  }

  /** Retries the failed writes. Stops silently at the first failure, because that has already been reported. */
  retryFailed(): Task {
    return this.#changes.inTurn("disk", this.#rewrite());
  }

  /** Whether the record's write has neither ended nor failed yet. */
  isBeingWritten(record: StoredRecord): boolean {
    return this.#writing.has(record);
  }

  /** Removes records that are still current. Each stays visible until its removal is durable. Errors propagate. */
  *discard(records: readonly StoredRecord[]): Task {
    if (records.length > 0) yield* this.#afterBacklog(this.#remove(records));
  }

  /** Sets `applied` in memory only: the start writes a new record, and a crash only repeats the restore. */
  markApplied(record: StoredRecord): void {
    if (this.#records.get(record.guest) === record) this.#records.set(record.guest, { ...record, applied: true });
  }

  /** Ends when all changes so far have been written or have failed. */
  settled(): Task {
    return this.#afterBacklog(immediately(() => {}));
  }

  #afterBacklog(change: Task): Task {
    return this.#changes.inTurn("backlog", this.#changes.inTurn("disk", change));
  }

  #keep(record: StoredRecord, earlier: readonly RecordedFirmware[]): void {
    this.#index(record.guest, record);
    this.#records.set(record.guest, record);
    this.#earlier.set(record.guest, earlier);
  }

  #index(guest: GuestId, record: StoredRecord | undefined): void {
    const before = this.#records.get(guest);
    toggleInDigests(this.#digests, before);
    toggleInDigests(this.#digests, record);
    for (const key of keysOf(before)) {
      const others = this.#guestsBy.get(key)?.filter((user) => user !== guest) ?? [];
      if (others.length === 0) this.#guestsBy.delete(key);
      else this.#guestsBy.set(key, others);
    }
    for (const key of keysOf(record)) this.#guestsBy.set(key, [guest].concat(this.#guestsBy.get(key) ?? []));
  }

  /** @returns false if the record has no disks, or this host has a later one of that guest */
  #setAside(record: StoredRecord): boolean {
    const earlier = this.#displaced.find((each) => idOf(each) === idOf(record));
    if (record.disks.length === 0 || (earlier && compareStateVersions(record, earlier) <= 0)) return false;
    this.#displaced = [...this.#displaced.filter((each) => each !== earlier), record];
    this.#unwrittenDisplaced.add(record);
    return true;
  }

  *#rewrite(): Task {
    for (const guest of [...this.#failed]) {
      this.#unwritten.add(guest);
      if (!(yield* attempt(this.#writeNewest(guest))).ok) return;
    }
  }

  /** Writes the guest's record in a batch with others of the same priority. Their own tasks retry those that fail. */
  *#writeNewest(guest: GuestId): Task {
    const record = this.#records.get(guest);
    if (!this.#unwritten.delete(guest) || record === undefined) return;
    const others: StoredRecord[] = [];
    for (const name of this.#unwritten) {
      const other = this.#records.get(name);
      if (other?.applied !== record.applied || this.#failed.has(name)) continue;
      this.#unwritten.delete(name);
      if (others.push(other) === batchMax - 1) break;
    }
    const [own] = yield* all([attempt(this.#write(record)), ...others.map((other) => attempt(this.#write(other)))]);
    for (const other of others) if (this.#failed.has(other.guest)) this.#unwritten.add(other.guest);
    unwrap(own);
  }

  *#write(record: StoredRecord): Task {
    const { guest } = record;
    const earlierFirmware = this.earlierFirmware(guest);
    this.#failed.add(guest);
    const displaced = [...this.#unwrittenDisplaced].filter((each) => each.guest === guest);
    yield* this.#ports.write({
      ...record,
      ...(earlierFirmware.length > 0 && { earlierFirmware }),
      ...(displaced.length > 0 && { displaced }),
    });
    for (const each of displaced) this.#unwrittenDisplaced.delete(each);
    this.#failed.delete(guest);
  }

  *#remove(records: readonly StoredRecord[]): Task {
    const guests = records.filter((record) => this.#records.get(record.guest) === record).map(({ guest }) => guest);
    yield* this.#ports.remove(guests);
    for (const guest of guests.filter((each) => !this.#unwritten.has(each))) {
      this.#index(guest, undefined);
      this.#records.delete(guest);
      this.#earlier.delete(guest);
      this.#failed.delete(guest);
    }
  }
}

function imagesOf({ disks, extension }: StoredRecord) {
  return [...disks.map(({ source, inode }) => ({ path: source.place, inode })), ...(extension?.bases ?? [])];
}

function keysOf(record: StoredRecord | undefined): ReadonlySet<string> {
  if (record === undefined) return new Set();
  const { displaced = [], formerNames = [], formerBases = {} } = record.extension ?? {};
  return new Set([
    ...record.disks.map(({ source }) => `disk ${source.place}`),
    ...record.disks.flatMap(({ backing }) => backing.map((path) => `base ${path}`)),
    ...Object.values(formerBases)
      .flat()
      .map((path) => `former base ${path}`),
    ...imagesOf(record).flatMap(({ inode }) => (inode === undefined ? [] : `inode ${inode}`)),
    ...record.firmware.map(({ path }) => `firmware ${path}`),
    ...[record, ...displaced].map(({ uuid }) => `uuid ${uuid}`),
    ...formerNames.map((name) => `name ${name}`),
  ]);
}

/** Returns the known files of an entry that lacks its own. */
function copiesFor(entry: RecordedFirmware, known: readonly RecordedFirmware[]): readonly RecordedFirmware[] {
  if (entry.shared || entry.files !== undefined) return [];
  return known.filter(({ path, files }) => path === entry.path && files !== undefined);
}
