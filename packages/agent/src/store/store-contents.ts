/**
 * What the store holds, and how one sees that all of it is still there.
 *
 * Each record is a checked line under its key, with the number of the commit that wrote it. One more entry, the head, is
 * part of every batch that level gets and says how many records there are and what they add up to: the exclusive or of a hash of each.
 * A damaged record fails its own sum; a record that vanished, or came back from an earlier commit, leaves a head that
 * does not add up; a tail of commits that vanished together with its heads is found, and brought back where it still can
 * be, by the journal, which is outside (`journal.ts`).
 */
import { createHash } from "node:crypto";
import { type DurableRecord, recordKey } from "@berth/claims";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";

/** Number of the layout of store, head and journal. A release that changes it reads the older one, or refuses. */
export const storeSchema = 2;

/** Key of the head in level. Keys of records begin with `r/`. */
export const headKey = "head";

export interface StoreHead {
  readonly schema: number;
  readonly diskId: string;
  readonly commit: number;
  readonly records: number;
  /** Exclusive or of the records' hashes, 32 hexadecimal digits. */
  readonly digest: string;
}

export type EntryChange =
  | { readonly type: "put"; readonly key: string; readonly value: string }
  | { readonly type: "del"; readonly key: string };

interface Held {
  readonly record: DurableRecord;
  readonly hash: bigint;
  /** The commit that wrote it. */
  readonly commit: number;
  readonly bytes: number;
}

/** The records of an open store and their sum. Ahead of the disk by the commit under way. */
export class StoreContents {
  readonly diskId: string;
  #held = new Map<string, Held>();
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
    return [...this.#held.values()].map(({ record }) => record);
  }

  entries(): readonly (readonly [key: string, value: string])[] {
    return [...this.#held].map(([key, { record, commit }]) => [key, textOf(key, commit, record)]);
  }

  head(): StoreHead {
    const digest = this.#digest.toString(16).padStart(32, "0");
    return { schema: storeSchema, diskId: this.diskId, commit: this.#commit, records: this.#held.size, digest };
  }

  /** Takes the next commit and returns its changes. The last record of a key counts. */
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
        this.#hold(key, value, { record, commit: this.#commit });
        changes.push({ type: "put", key, value });
      }
    }
    return changes;
  }

  /** Takes a commit from the journal. Returns what is wrong with it, or undefined. */
  replay(commit: number, changes: readonly EntryChange[]): string | undefined {
    this.#commit = commit;
    for (const change of changes) {
      const fault = change.type === "put" ? this.restore(change.key, change.value) : undefined;
      if (fault !== undefined) return fault;
      if (change.type === "del") this.#forget(change.key);
    }
    return undefined;
  }

  /** Takes an entry that was read from the disk. Returns what is wrong with it, or undefined. */
  restore(key: string, value: string): string | undefined {
    const text = readChecksummedLine(value, key);
    if (text === undefined) return `the record ${JSON.stringify(key)} is damaged: its checksum does not match`;
    const space = text.indexOf(" ");
    const record = JSON.parse(text.slice(space + 1)) as DurableRecord;
    this.#hold(key, value, { record, commit: Number(text.slice(0, space)) });
    return undefined;
  }

  #hold(key: string, value: string, what: Pick<Held, "record" | "commit">): void {
    this.#forget(key);
    const hash = hashOf(key, value);
    const bytes = key.length + value.length;
    this.#held.set(key, { ...what, hash, bytes });
    this.#digest ^= hash;
    this.#bytes += bytes;
  }

  #forget(key: string): void {
    const held = this.#held.get(key);
    if (held === undefined) return;
    this.#digest ^= held.hash;
    this.#bytes -= held.bytes;
    this.#held.delete(key);
  }
}

function textOf(key: string, commit: number, record: DurableRecord): string {
  return checksummedLine(`${commit} ${JSON.stringify(record)}`, key);
}

export function encodeHead(head: StoreHead): string {
  return checksummedLine(JSON.stringify(head), headKey);
}

/** A head as it was read, or undefined when it is damaged. */
export function decodeHead(value: string): StoreHead | undefined {
  const text = readChecksummedLine(value, headKey);
  return text === undefined ? undefined : (JSON.parse(text) as StoreHead);
}

function hashOf(key: string, value: string): bigint {
  return BigInt(`0x${createHash("sha256").update(`${key}\0${value}`).digest("hex").slice(0, 32)}`);
}
