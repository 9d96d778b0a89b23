/**
 * Takes what leaves the journal: into level, and while the disk is full into the spare files. So a full disk stops no commit, and with it no
 * claim, no vote and no lease.
 */
import { rm, statfs } from "node:fs/promises";
import { isNoSpace } from "@berth/runtime/state/no-space";
import { Level } from "level";
import type { SpareFiles } from "./spare-files.ts";
import { type EntryChange, encodeHead, headKey, type StoreContents } from "./store-contents.ts";

/**
 * What level itself may keep in memory, bytes. Everything in the store is held by us already, so nothing is read twice.
 * @default a block's worth of cache and 1 MiB of newest writes, instead of 8 and 4 MiB: some thousand changes of claims
 */
export const levelMemory = { cacheSize: 64 * 1024, writeBufferSize: 1024 * 1024 };

/** Bytes that must be free before level is made anew, beside four times what it is to hold. @default 4 MiB: its own log and tables */
const roomLeast = 4_194_304;

export interface LevelKeeperDependencies {
  readonly folder: string;
  /** Absent where the disk has no room to open it. */
  readonly level: Pick<Level<string, string>, "batch" | "close"> | undefined;
  readonly spare: Pick<SpareFiles, "save" | "clear" | "keepRoom" | "close">;
}

export class Checkpointer {
  readonly #directory: string;
  readonly #spare: LevelKeeperDependencies["spare"];
  #level: LevelKeeperDependencies["level"];
  /** The spare files hold the truth. */
  #isSaved = false;

  constructor({ folder, level, spare }: LevelKeeperDependencies) {
    this.#directory = folder;
    this.#level = level;
    this.#spare = spare;
  }

  /** Takes these changes; on return they are on the disk. Throws what level or the file system throw, unless the disk is full. */
  async take(changes: readonly EntryChange[], contents: StoreContents): Promise<void> {
    if (this.#level === undefined) {
      if (!(await this.#makesLevelAnew(contents))) await this.#save(contents);
      return;
    }
    try {
      await this.#level.batch([...changes, headOf(contents)], { sync: true });
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      // What a failed write left in level's log is not known: it is not written to again.
      const level = this.#level;
      this.#level = undefined;
      await this.#save(contents);
      await level.close().catch(() => {});
      return;
    }
    await this.keepRoom(contents);
  }

  /** Sees to room for all of it, as long as the disk has some. */
  async keepRoom({ bytes }: StoreContents): Promise<void> {
    await this.#spare.keepRoom(bytes);
  }

  async close(): Promise<void> {
    await this.#level?.close();
    await this.#spare.close();
  }

  async #save(contents: StoreContents): Promise<void> {
    await this.#spare.save({ commit: contents.commit, entries: contents.entries() });
    this.#isSaved = true;
  }

  /** False where there is no room for it yet. */
  async #makesLevelAnew(contents: StoreContents): Promise<boolean> {
    const { bavail, bsize } = await statfs(this.#directory).catch(() => statfs(`${this.#directory}/..`));
    if (bavail * bsize < roomLeast + 4 * contents.bytes) return false;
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
