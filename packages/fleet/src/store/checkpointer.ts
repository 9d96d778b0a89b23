/** Checkpoints go to LevelDB, or to the spare files while the disk is full, so that a full disk blocks no commit. */
import { rm, statfs } from "node:fs/promises";
import { isNoSpace } from "@berth/runtime/state/no-space";
import { Level } from "level";
import type { SpareFiles } from "./spare-files.ts";
import { type EntryChange, encodeHead, headKey, type StoreContents } from "./store-contents.ts";

/**
 * In bytes, instead of LevelDB's 8 and 4 MiB: the store keeps all records in memory, and 1 MiB buffers a few thousand
 * claim changes.
 */
export const levelMemory = { cacheSize: 64 * 1024, writeBufferSize: 1024 * 1024 };

/** Free space to rebuild LevelDB, in addition to four times the data size. @default 4 MiB, for its log and tables */
const freeBytesMin = 4_194_304;

export interface CheckpointerDependencies {
  readonly directory: string;
  /** Undefined if the disk is too full to open LevelDB. */
  readonly level: Pick<Level<string, string>, "batch" | "close"> | undefined;
  readonly spare: Pick<SpareFiles, "save" | "clear" | "reserveSpace" | "close">;
}

export class Checkpointer {
  readonly #directory: string;
  readonly #spare: CheckpointerDependencies["spare"];
  #level: CheckpointerDependencies["level"];
  /** Whether the spare files hold the authoritative state. */
  #isSaved = false;

  constructor({ directory, level, spare }: CheckpointerDependencies) {
    this.#directory = directory;
    this.#level = level;
    this.#spare = spare;
  }

  /** Durable. LevelDB and file system errors propagate, except that a full disk falls back to the spare files. */
  async checkpoint(changes: readonly EntryChange[], contents: StoreContents): Promise<void> {
    if (this.#level === undefined) {
      if (!(await this.#tryRebuildLevel(contents))) await this.#save(contents);
      return;
    }
    try {
      await this.#level.batch([...changes, headOf(contents)], { sync: true });
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      // The state of LevelDB's log after a failed write is unknown, so this instance is never written again.
      const level = this.#level;
      this.#level = undefined;
      await this.#save(contents);
      await level.close().catch(() => {});
      return;
    }
    await this.reserveSpace(contents);
  }

  async reserveSpace({ bytes }: StoreContents): Promise<void> {
    await this.#spare.reserveSpace(bytes);
  }

  async close(): Promise<void> {
    await this.#level?.close();
    await this.#spare.close();
  }

  async #save(contents: StoreContents): Promise<void> {
    await this.#spare.save({ commit: contents.commit, entries: contents.entries() });
    this.#isSaved = true;
  }

  /** Returns false if there is not enough free space yet. */
  async #tryRebuildLevel(contents: StoreContents): Promise<boolean> {
    const { bavail, bsize } = await statfs(this.#directory).catch(() => statfs(`${this.#directory}/..`));
    if (bavail * bsize < freeBytesMin + 4 * contents.bytes) return false;
    if (!this.#isSaved) await this.#save(contents);
    await rm(this.#directory, { recursive: true, force: true });
    const level = new Level<string, string>(this.#directory, { compression: false, ...levelMemory });
    try {
      await level.open();
      const all = contents.entries().map(([key, value]) => ({ type: "put", key, value }) as const);
      await level.batch([...all, headOf(contents)], { sync: true });
    } catch (error) {
      await level.close().catch(() => {});
      if (!isNoSpace(error)) throw error;
      return false;
    }
    await this.#spare.clear();
    this.#isSaved = false;
    this.#level = level;
    return true;
  }
}

function headOf(contents: StoreContents): EntryChange {
  return { type: "put", key: headKey, value: encodeHead(contents.head()) };
}
