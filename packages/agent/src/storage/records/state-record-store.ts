import { mkdirSync, readdirSync } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { unescape as unescapeName } from "node:querystring";
import { compareStateVersions, type GuestId } from "@berth/claims";
import type { StateRecord } from "@berth/p2p/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { definitionsPath } from "../../store/definitions-path.ts";

export interface StoredRecord extends StateRecord {
  /** This host's hypervisor has this record, or a newer one. */
  readonly applied: boolean;
}

/** False for a copy that lacks firmware state, such as a witness's. */
export function isComplete({ firmware }: StateRecord): boolean {
  return firmware.every(({ shared, files }) => shared || files !== undefined);
}

/** What is on the disk but cannot be used; the owner sends it again. */
export interface DamagedRecord {
  readonly file: string;
  readonly why: string;
}

/**
 * The newest state record of each guest, one file each. This host may be the last one that has a record, so only `former-guests.ts`
 * discards one. Writes are serial, which leaves the other I/O threads to the voter. A record that cannot be written is still kept in memory.
 */
export class StateRecordStore {
  readonly damaged: readonly DamagedRecord[];
  readonly #directory: string;
  readonly #kept = new Map<GuestId, StoredRecord>();
  readonly #unwritten = new Set<GuestId>();
  #changes: Promise<unknown> = Promise.resolve();

  /** @throws AgentError STATE_FILE_UNAVAILABLE when the folder cannot be used */
  constructor(components: { readonly stateDir: string }) {
    this.#directory = definitionsPath(components.stateDir);
    this.damaged = this.#load();
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.#kept.get(guest);
  }

  /** Every guest that has a record here, even a damaged one. */
  get guests(): readonly GuestId[] {
    return [...this.#kept.keys(), ...this.damaged.map(({ file }) => unescapeName(basename(file, ".definition")))];
  }

  /** The disks that all other guests write. */
  places(except: GuestId): readonly string[] {
    return [...this.#kept.values()].flatMap(({ guest, disks }) =>
      guest === except ? [] : disks.map(({ source }) => source.place),
    );
  }

  /** Keeps it if it is newer than the one held, or completes it. It counts at once. @throws AgentError STATE_FILE_UNAVAILABLE */
  async offer(record: StoredRecord): Promise<boolean> {
    const { guest } = record;
    const held = this.#kept.get(guest);
    const order = held === undefined ? 1 : compareStateVersions(record, held);
    const completes = order === 0 && held !== undefined && !isComplete(held) && isComplete(record);
    if (order <= 0 && !completes) return false;
    this.#kept.set(guest, record);
    this.#unwritten.add(guest);
    const written = this.#changes.then(() =>
      this.#unwritten.delete(guest) ? this.#write(this.#kept.get(guest) ?? record) : undefined,
    );
    this.#changes = written.catch(() => {});
    await written;
    return true;
  }

  /** Each counts until its removal is durable. One that has been replaced meanwhile stays. Rejects as the file system does. */
  async discard(records: readonly StoredRecord[]): Promise<void> {
    if (records.length === 0) return;
    const removed = this.#changes.then(async () => {
      const current = records.filter((record) => this.#kept.get(record.guest) === record);
      for (const { guest } of current) await rm(this.#fileOf(guest), { force: true });
      await withFile(await open(this.#directory, "r"), (directory) => directory.sync());
      for (const { guest } of current) if (!this.#unwritten.has(guest)) this.#kept.delete(guest);
    });
    this.#changes = removed.catch(() => {});
    await removed;
  }

  /** In memory only: the record of the start that follows is written, and without one the definition is merely restored again. */
  markApplied(record: StoredRecord): void {
    if (this.#kept.get(record.guest) === record) this.#kept.set(record.guest, { ...record, applied: true });
  }

  /** Resolves when every change so far is on the disk, or has failed. */
  async settled(): Promise<void> {
    await this.#changes;
  }

  /** Written beside it, synced and renamed: a reader, and the agent that starts after a crash, sees the old text or the new one. */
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
        else this.#take(JSON.parse(text) as StoredRecord);
      }
    } catch (cause) {
      const message = `${this.#directory} cannot be used: ${reasonOf(cause)}`;
      throw new AgentError("STATE_FILE_UNAVAILABLE", message, { cause });
    }
    return damaged;
  }

  #take(stored: Pick<StoredRecord, "guest" | "uuid" | "epoch" | "xml" | "applied">): void {
    // Earlier releases wrote only these members.
    this.#kept.set(stored.guest, { serial: 0, host: "", disks: [], firmware: [], ...stored });
  }

  /** Names of guests may hold anything but a slash; escaped, they cannot mean another file. */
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
