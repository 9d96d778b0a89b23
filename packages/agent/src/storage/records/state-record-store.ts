import { mkdirSync, readdirSync } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { unescape as unescapeName } from "node:querystring";
import type { GuestId } from "@berth/claims";
import { RecordStore } from "@berth/records/record-store";
import type { StoredRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { definitionsPath } from "../../store/definitions-path.ts";

export type { StoredRecord };

/** A record file that cannot be used. The owner sends the record again. */
export interface DamagedRecord {
  readonly file: string;
  readonly why: string;
}

/** The fields that earlier releases did not write. */
const olderDefaults = { serial: 0, host: "", disks: [], firmware: [] };

/** Keeps the record store of `@berth/records` in one file per guest. */
export class StateRecordStore {
  readonly damaged: readonly DamagedRecord[];
  readonly machine: RecordStore;
  readonly #directory: string;

  /** @throws AgentError STATE_FILE_UNAVAILABLE if the directory cannot be used */
  constructor(options: { readonly stateDir: string }) {
    this.#directory = definitionsPath(options.stateDir);
    const { stored, damaged } = this.#load();
    this.damaged = damaged;
    this.machine = new RecordStore(
      {
        write: (record) => taskOf(() => this.#write(record)),
        remove: (guests) => taskOf(() => this.#remove(guests)),
      },
      stored,
    );
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.machine.get(guest);
  }

  /** All guests that have a record on this host, including damaged records. */
  get guests(): readonly GuestId[] {
    return [...this.machine.guests, ...this.damaged.map(({ file }) => unescapeName(basename(file, ".definition")))];
  }

  places(except: GuestId): readonly string[] {
    return this.machine.places(except);
  }

  /** @throws AgentError STATE_FILE_UNAVAILABLE */
  offer(record: StoredRecord): Promise<boolean> {
    return promiseOf(this.machine.offer(record));
  }

  discard(records: readonly StoredRecord[]): Promise<void> {
    return promiseOf(this.machine.discard(records));
  }

  markApplied(record: StoredRecord): void {
    this.machine.markApplied(record);
  }

  settled(): Promise<void> {
    return promiseOf(this.machine.settled());
  }

  async #remove(guests: readonly GuestId[]): Promise<void> {
    for (const guest of guests) await rm(this.#fileOf(guest), { force: true });
    await withFile(await open(this.#directory, "r"), (directory) => directory.sync());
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

  #load(): { readonly stored: readonly StoredRecord[]; readonly damaged: readonly DamagedRecord[] } {
    const stored: StoredRecord[] = [];
    const damaged: DamagedRecord[] = [];
    try {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      for (const name of readdirSync(this.#directory)) {
        if (!name.endsWith(".definition")) continue;
        const file = join(this.#directory, name);
        const text = readChecksummedLine(readUtf8(file, "state").replace(/\n$/, ""));
        if (text === undefined) damaged.push({ file, why: "its checksum does not match" });
        else stored.push({ ...olderDefaults, ...(JSON.parse(text) as StoredRecord) });
      }
    } catch (cause) {
      const message = `${this.#directory} cannot be used: ${reasonOf(cause)}`;
      throw new AgentError("STATE_FILE_UNAVAILABLE", message, { cause });
    }
    return { stored, damaged };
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
