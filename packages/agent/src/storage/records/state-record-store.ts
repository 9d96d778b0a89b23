import { mkdirSync, readdirSync } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { unescape as unescapeName } from "node:querystring";
import { compareStateVersions, type GuestId } from "@berth/claims";
import type { StateRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { definitionsPath } from "../../store/definitions-path.ts";

export interface StoredRecord extends StateRecord {
  /** Whether this host's hypervisor has the recorded state or a newer one. */
  readonly applied: boolean;
}

/** Whether the record includes all local firmware state. A witness's copy does not. */
export function isComplete({ firmware }: StateRecord): boolean {
  return firmware.every(({ shared, files }) => shared || files !== undefined);
}

/** A record file that cannot be used. The owner sends the record again. */
export interface DamagedRecord {
  readonly file: string;
  readonly why: string;
}

/**
 * Stores the newest state record of each guest, one file per guest. This host may have the last copy of a record, so
 * only `former-guests.ts` discards records. Writes are serialized, which leaves the other I/O threads to the voter. A
 * record that cannot be written is still kept in memory.
 */
export class StateRecordStore {
  readonly damaged: readonly DamagedRecord[];
  readonly #directory: string;
  readonly #records = new Map<GuestId, StoredRecord>();
  readonly #unwritten = new Set<GuestId>();
  #changes: Promise<unknown> = Promise.resolve();

  /** @throws AgentError STATE_FILE_UNAVAILABLE if the directory cannot be used */
  constructor(options: { readonly stateDir: string }) {
    this.#directory = definitionsPath(options.stateDir);
    this.damaged = this.#load();
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.#records.get(guest);
  }

  /** All guests that have a record on this host, including damaged records. */
  get guests(): readonly GuestId[] {
    return [...this.#records.keys(), ...this.damaged.map(({ file }) => unescapeName(basename(file, ".definition")))];
  }

  places(except: GuestId): readonly string[] {
    return [...this.#records.values()].flatMap(({ guest, disks }) =>
      guest === except ? [] : disks.map(({ source }) => source.place),
    );
  }

  /**
   * Stores a record if it is newer than the current one or adds its missing firmware state. The record takes effect
   * before it is written.
   * @throws AgentError STATE_FILE_UNAVAILABLE
   */
  async offer(record: StoredRecord): Promise<boolean> {
    const { guest } = record;
    const held = this.#records.get(guest);
    const order = held === undefined ? 1 : compareStateVersions(record, held);
    const completes = order === 0 && held !== undefined && !isComplete(held) && isComplete(record);
    if (order <= 0 && !completes) return false;
    this.#records.set(guest, record);
    this.#unwritten.add(guest);
    const written = this.#changes.then(() =>
      this.#unwritten.delete(guest) ? this.#write(this.#records.get(guest) ?? record) : undefined,
    );
    this.#changes = written.catch(() => {});
    await written;
    return true;
  }

  /** Skips replaced records. A record stays visible until its removal is durable. File system errors propagate. */
  async discard(records: readonly StoredRecord[]): Promise<void> {
    if (records.length === 0) return;
    const removed = this.#changes.then(async () => {
      const current = records.filter((record) => this.#records.get(record.guest) === record);
      for (const { guest } of current) await rm(this.#fileOf(guest), { force: true });
      await withFile(await open(this.#directory, "r"), (directory) => directory.sync());
      for (const { guest } of current) if (!this.#unwritten.has(guest)) this.#records.delete(guest);
    });
    this.#changes = removed.catch(() => {});
    await removed;
  }

  /** In memory only: the following start writes a new record, and after a crash the definition is restored again. */
  markApplied(record: StoredRecord): void {
    if (this.#records.get(record.guest) === record) this.#records.set(record.guest, { ...record, applied: true });
  }

  /** Resolves when all changes so far have been written or have failed. */
  async settled(): Promise<void> {
    await this.#changes;
  }

  /** Atomic, so that readers and a restarted agent see either the old or the new record. */
  async #write(record: StoredRecord): Promise<void> {
    const file = this.#fileOf(record.guest);
    const draft = `${file}.new`;
    try {
      await withFile(await open(draft, "w", 0o600), async (handle) => {
        await handle.writeFile(`${checksummedLine(JSON.stringify(record))}\n`);
        await handle.sync();
      });
      await rename(draft, file);
      await withFile(await open(this.#directory, "r"), (directory) => directory.sync());
    } catch (cause) {
      await rm(draft, { force: true }).catch(() => {});
      throw new AgentError("STATE_FILE_UNAVAILABLE", `${file} cannot be written: ${reasonOf(cause)}`, { cause });
    }
  }

  #load(): readonly DamagedRecord[] {
    const damaged: DamagedRecord[] = [];
    try {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      for (const name of readdirSync(this.#directory)) {
        if (!name.endsWith(".definition")) continue;
        const file = join(this.#directory, name);
        const text = readChecksummedLine(readUtf8(file, "state").replace(/\n$/, ""));
        if (text === undefined) damaged.push({ file, why: "its checksum does not match" });
        else this.#restore(JSON.parse(text) as StoredRecord);
      }
    } catch (cause) {
      const message = `${this.#directory} cannot be used: ${reasonOf(cause)}`;
      throw new AgentError("STATE_FILE_UNAVAILABLE", message, { cause });
    }
    return damaged;
  }

  #restore(stored: Pick<StoredRecord, "guest" | "uuid" | "epoch" | "xml" | "applied">): void {
    // Fill in the fields that earlier releases did not write.
    this.#records.set(stored.guest, { serial: 0, host: "", disks: [], firmware: [], ...stored });
  }

  /** A guest name may contain anything but a slash, so it is escaped to keep it from naming another file. */
  #fileOf(guest: GuestId): string {
    return join(this.#directory, `${encodeURIComponent(guest).replaceAll(".", "%2E")}.definition`);
  }
}

async function withFile(file: FileHandle, work: (file: FileHandle) => Promise<void>): Promise<void> {
  try {
    await work(file);
  } finally {
    await file.close();
  }
}
