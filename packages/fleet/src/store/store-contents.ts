/**
 * The store's contents and their integrity check.
 *
 * Each record is a checksummed line under its key, with the number of the commit that wrote it. Every LevelDB batch
 * also writes the head, which holds the record count and the XOR of the records' hashes. A damaged record fails its
 * checksum. A record that vanished or reverted to an earlier commit no longer matches the head. If the latest commits
 * vanished together with their heads, the separate write-ahead log (`write-ahead-log.ts`) detects that and restores
 * them where it can.
 */
import { createHash } from "node:crypto";
import { type DurableRecord, recordKey } from "@berth/claims";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";

/** Covers the store, head and write-ahead log. A release that changes it must read the older format or refuse it. */
export const storeSchema = 2;

/** Key of the head in LevelDB. Keys of records begin with `r/`. */
export const headKey = "head";

export interface StoreHead {
  readonly schema: number;
  readonly diskId: string;
  readonly commit: number;
  readonly records: number;
  /** XOR of the records' hashes, as 32 hexadecimal digits. */
  readonly digest: string;
}

export type EntryChange =
  | { readonly type: "put"; readonly key: string; readonly value: string }
  | { readonly type: "del"; readonly key: string };

interface StoredEntry {
  readonly record: DurableRecord;
  readonly hash: bigint;
  readonly commit: number;
  readonly bytes: number;
}

/** The records of an open store and their digest. Ahead of the disk by the commit in progress. */
export class StoreContents {
  readonly diskId: string;
  #entries = new Map<string, StoredEntry>();
  #digest = 0n;
  #bytes = 0;
  #commit: number;

  constructor(init: { readonly diskId: string; readonly commit: number }) {
    this.diskId = init.diskId;
    this.#commit = init.commit;
  }

  get commit(): number {
    return this.#commit;
  }

  get bytes(): number {
    return this.#bytes;
  }

  records(): readonly DurableRecord[] {
    return [...this.#entries.values()].map(({ record }) => record);
  }

  entries(): readonly (readonly [key: string, value: string])[] {
    return [...this.#entries].map(([key, { record, commit }]) => [key, textOf(key, commit, record)]);
  }

  head(): StoreHead {
    const digest = this.#digest.toString(16).padStart(32, "0");
    return { schema: storeSchema, diskId: this.diskId, commit: this.#commit, records: this.#entries.size, digest };
  }

  /** Applies the next commit and returns its changes. If a key occurs twice, its last record wins. */
  apply(batch: readonly DurableRecord[]): readonly EntryChange[] {
    this.#commit += 1;
    const latest = new Map(batch.map((record) => [`r/${recordKey(record)}`, record]));
    const changes: EntryChange[] = [];
    for (const [key, record] of latest) {
      if (record.value === null) {
        this.#forget(key);
        changes.push({ type: "del", key });
      } else {
        const value = textOf(key, this.#commit, record);
        this.#set(key, value, { record, commit: this.#commit });
        changes.push({ type: "put", key, value });
      }
    }
    return changes;
  }

  /** Applies a commit from the write-ahead log. Returns a description of any damage. */
  replay(commit: number, changes: readonly EntryChange[]): string | undefined {
    this.#commit = commit;
    for (const change of changes) {
      const fault = change.type === "put" ? this.restore(change.key, change.value) : undefined;
      if (fault !== undefined) return fault;
      if (change.type === "del") this.#forget(change.key);
    }
    return undefined;
  }

  /** Loads an entry that was read from disk. Returns a description of any damage. */
  restore(key: string, value: string): string | undefined {
    const text = readChecksummedLine(value, key);
    if (text === undefined) return `the record ${JSON.stringify(key)} is damaged: its checksum does not match`;
    const space = text.indexOf(" ");
    const record = JSON.parse(text.slice(space + 1)) as DurableRecord;
    this.#set(key, value, { record, commit: Number(text.slice(0, space)) });
    return undefined;
  }

  #set(key: string, value: string, what: Pick<StoredEntry, "record" | "commit">): void {
    this.#forget(key);
    const hash = hashOf(key, value);
    const bytes = key.length + value.length;
    this.#entries.set(key, { ...what, hash, bytes });
    this.#digest ^= hash;
    this.#bytes += bytes;
  }

  #forget(key: string): void {
    const held = this.#entries.get(key);
    if (held === undefined) return;
    this.#digest ^= held.hash;
    this.#bytes -= held.bytes;
    this.#entries.delete(key);
  }
}

function textOf(key: string, commit: number, record: DurableRecord): string {
  return checksummedLine(`${commit} ${JSON.stringify(record)}`, key);
}

export function encodeHead(head: StoreHead): string {
  return checksummedLine(JSON.stringify(head), headKey);
}

export function decodeHead(value: string): StoreHead | undefined {
  const text = readChecksummedLine(value, headKey);
  return text === undefined ? undefined : (JSON.parse(text) as StoreHead);
}

function hashOf(key: string, value: string): bigint {
  return BigInt(`0x${createHash("sha256").update(`${key}\0${value}`).digest("hex").slice(0, 32)}`);
}
