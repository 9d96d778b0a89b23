import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { unescape as unescapeName } from "node:querystring";
import type { GuestId } from "@berth/claims";
import { definitionsPath } from "@berth/fleet/store/definitions-path";
import { RecordStore, type StoreEntry } from "@berth/records/record-store";
import { idOf, type RecordedFirmware, type StoredRecord } from "@berth/records/state-record";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { saveCopies } from "./guest-metadata.ts";
import { decodeRecord, encodeRecord } from "./record-encoding.ts";
import { RecordFiles } from "./record-files.ts";

export type { StoredRecord };

/** A record file that cannot be used. The owner sends the record again. */
export interface DamagedRecord {
  readonly file: string;
  readonly why: string;
}

/** Has a file of its own, because an earlier release would send an unknown field of a record to peers that reject it. */
interface KeptFirmware {
  readonly version: 1;
  readonly uuid: string;
  readonly firmware: readonly RecordedFirmware[];
}

const firmwareSuffix = ".firmware";
const displacedFile = "record.json";

/** The fields that earlier releases did not write. */
const olderDefaults = { serial: 0, host: "", disks: [], firmware: [] };

/** Keeps the record store of `@berth/records` in one file per guest. */
export class StateRecordStore {
  readonly damaged: readonly DamagedRecord[];
  readonly machine: RecordStore;
  readonly #directory: string;
  readonly #files: RecordFiles;
  readonly #stateDir: string;

  /** @throws AgentError STATE_FILE_UNAVAILABLE if the directory cannot be used */
  constructor(options: { readonly stateDir: string }) {
    this.#directory = definitionsPath(options.stateDir);
    this.#files = new RecordFiles(this.#directory);
    const { stored, damaged } = this.#load();
    this.damaged = damaged;
    this.#stateDir = options.stateDir;
    this.machine = new RecordStore(
      {
        write: (record) => taskOf(() => this.#write(record)),
        remove: (guests) => taskOf(() => this.#remove(guests)),
      },
      stored,
      this.#loadDisplaced(),
    );
  }

  get(guest: GuestId): StoredRecord | undefined {
    return this.machine.get(guest);
  }

  /** All guests that have a record on this host, including damaged records. */
  get guests(): readonly GuestId[] {
    return [...this.machine.guests, ...this.damaged.map(({ file }) => unescapeName(basename(file, ".definition")))];
  }

  earlierFirmware(guest: GuestId): readonly RecordedFirmware[] {
    return this.machine.earlierFirmware(guest);
  }

  withUuid(uuid: string): readonly StoredRecord[] {
    return this.machine.withUuid(uuid);
  }

  formerlyNamed(name: GuestId): readonly StoredRecord[] {
    return this.machine.formerlyNamed(name);
  }

  backedBy(path: string): readonly StoredRecord[] {
    return this.machine.backedBy(path);
  }

  withDiskAt(path: string): readonly StoredRecord[] {
    return this.machine.withDiskAt(path);
  }

  formerlyBackedBy(path: string): readonly StoredRecord[] {
    return this.machine.formerlyBackedBy(path);
  }

  pathsWithInode(inode: string): readonly string[] {
    return this.machine.pathsWithInode(inode);
  }

  withFirmwareAt(path: string): readonly StoredRecord[] {
    return this.machine.withFirmwareAt(path);
  }

  get displaced(): readonly StoredRecord[] {
    return this.machine.displaced;
  }

  isDiskOfAnother(path: string, guest: GuestId): boolean {
    return this.machine.isDiskOfAnother(path, guest);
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
    await this.#files.remove(guests.flatMap((guest) => [this.#fileOf(guest) + firmwareSuffix, this.#fileOf(guest)]));
  }

  async #write({ earlierFirmware, displaced = [], ...record }: StoreEntry): Promise<void> {
    const file = this.#fileOf(record.guest);
    for (const former of displaced) await this.#saveCopy(former);
    if (earlierFirmware !== undefined) {
      const kept: KeptFirmware = { version: 1, uuid: record.uuid, firmware: earlierFirmware };
      await this.#replace(file + firmwareSuffix, kept);
    }
    await this.#replace(file, encodeRecord(record));
    if (earlierFirmware === undefined && record.firmware.length > 0) await rm(file + firmwareSuffix, { force: true });
  }

  async #saveCopy(record: StoredRecord): Promise<void> {
    try {
      const directory = await saveCopies(this.#stateDir, idOf(record), [["recorded domain", record.xml]]);
      await writeFileAtomicallyAsync(join(directory, displacedFile), JSON.stringify({ version: 1, record }), {
        mode: 0o600,
      });
    } catch (cause) {
      const message = `the record of an earlier guest named ${record.guest} cannot be saved: ${reasonOf(cause)}`;
      throw new AgentError("STATE_FILE_UNAVAILABLE", message, { cause });
    }
  }

  /** Release 0.5.0 has named these directories after the UUID. Other hosts have copies of a file that is damaged here. */
  #loadDisplaced(): readonly StoredRecord[] {
    const directory = join(this.#stateDir, "replaced");
    return (existsSync(directory) ? readdirSync(directory) : []).flatMap((name) => {
      try {
        const { version, record } = JSON.parse(readUtf8(join(directory, name, displacedFile), "state"));
        return version === 1 && Array.isArray(record.disks) ? (record as StoredRecord) : [];
      } catch {
        return [];
      }
    });
  }

  #replace(file: string, content: StoredRecord | KeptFirmware): Promise<void> {
    return this.#files.replace(file, `${checksummedLine(JSON.stringify(content))}\n`);
  }

  #load(): { readonly stored: readonly StoreEntry[]; readonly damaged: readonly DamagedRecord[] } {
    const stored: StoreEntry[] = [];
    const damaged: DamagedRecord[] = [];
    try {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      const names = new Set(readdirSync(this.#directory));
      for (const name of names) {
        if (!name.endsWith(".definition")) continue;
        const file = join(this.#directory, name);
        const record = readChecked<StoredRecord>(file);
        const kept = names.has(name + firmwareSuffix) ? readChecked<KeptFirmware>(file + firmwareSuffix) : undefined;
        const earlierFirmware = kept?.version === 1 && kept.uuid === record?.uuid ? kept.firmware : [];
        if (record === undefined) damaged.push({ file, why: "its checksum does not match" });
        else stored.push(decodeRecord({ ...olderDefaults, ...record, earlierFirmware }));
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

function readChecked<Content>(file: string): Content | undefined {
  const text = readChecksummedLine(readUtf8(file, "state").replace(/\n$/, ""));
  return text === undefined ? undefined : (JSON.parse(text) as Content);
}
