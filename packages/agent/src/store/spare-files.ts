/**
 * All records at once, in files that have had their room since the store was made. While the disk is full level cannot take what leaves the
 * journal; these can. One that can be read is the truth, and level is not believed beside it: it is made anew from here when there is room.
 *
 * Two files take turns, so that a write that is cut off leaves the one before.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { isNoSpace } from "@berth/runtime/state/no-space";
import { writeAll } from "./write-ahead-log.ts";

/** Bytes of one file at least. @default 512 KiB: some thousand records */
const bytesLeast = 524_288;
/** The line that holds the records begins here and is taken away here. */
const firstPage = 4_096;

/** Records as level has them, and the commit that they stand for. */
export interface SavedRecords {
  readonly commit: number;
  readonly entries: readonly (readonly [key: string, value: string])[];
}

/** The open files. One call at a time. */
export class SpareFiles {
  readonly #files: readonly FileHandle[];
  readonly #diskId: string;
  #turn = 0;

  private constructor(files: readonly FileHandle[], diskId: string) {
    this.#files = files;
    this.#diskId = diskId;
  }

  /** Opens the files, and makes them where they are missing. Throws what the file system throws. */
  static async open(paths: readonly string[], diskId: string): Promise<SpareFiles> {
    const files: FileHandle[] = [];
    try {
      for (const path of paths) files.push(await open(path, constants.O_RDWR | constants.O_CREAT, 0o600));
    } catch (error) {
      for (const file of files) await file.close();
      throw error;
    }
    return new SpareFiles(files, diskId);
  }

  /** The newest records that were saved and not taken away since. */
  async read(): Promise<SavedRecords | undefined> {
    let newest: SavedRecords | undefined;
    for (const [turn, file] of this.#files.entries()) {
      const saved = await this.#readFile(file);
      if (saved === undefined || saved.commit < (newest?.commit ?? 0)) continue;
      newest = saved;
      this.#turn = 1 - turn;
    }
    return newest;
  }

  /** Sees to room for records of so many bytes, as far as the disk has it: what is missing shows when they are saved. */
  async keepRoom(bytes: number): Promise<void> {
    // Quotes are written twice as long within a text.
    const wanted = Math.max(bytesLeast, Math.ceil((bytes * 2) / bytesLeast) * bytesLeast);
    for (const file of this.#files) {
      const { size } = await file.stat();
      if (size >= wanted) continue;
      try {
        await writeAll(file, Buffer.alloc(wanted - size), size);
        await file.sync();
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        await file.truncate(size);
      }
    }
  }

  /** On return it is on the disk. @throws AgentError STORE_WRITE_FAILED; what the file system throws */
  async save(saved: SavedRecords): Promise<void> {
    const file = this.#files[this.#turn];
    const bytes = Buffer.from(`${checksummedLine(JSON.stringify(saved), this.#diskId)}\n`);
    if (file === undefined) throw new AgentError("STORE_WRITE_FAILED", "the store has no spare files");
    await writeAll(file, bytes, 0);
    await file.sync();
    this.#turn = 1 - this.#turn;
  }

  /** Takes away what was saved: level has all of it. The newest last, so that an end in between leaves no older state. */
  async clear(): Promise<void> {
    const oldestFirst = this.#turn === 0 ? this.#files : this.#files.toReversed();
    for (const file of oldestFirst) {
      await writeAll(file, Buffer.alloc(firstPage), 0);
      await file.sync();
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#files.map((file) => file.close()));
  }

  async #readFile(file: FileHandle): Promise<SavedRecords | undefined> {
    const { size } = await file.stat();
    const bytes = Buffer.alloc(size);
    await file.read(bytes, 0, size, 0);
    const end = bytes[0] === 0 ? -1 : bytes.indexOf("\n");
    const text = end < 0 ? undefined : readChecksummedLine(bytes.toString("utf8", 0, end), this.#diskId);
    return text === undefined ? undefined : (JSON.parse(text) as SavedRecords);
  }
}
