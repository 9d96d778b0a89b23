/**
 * Preallocated files that hold a snapshot of all records. They take checkpoints while the disk is too full for LevelDB.
 * A valid snapshot is authoritative: LevelDB is ignored, and rebuilt from the snapshot once there is space.
 *
 * Two files alternate, so that an interrupted write leaves the previous snapshot.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { isNoSpace } from "@berth/runtime/state/no-space";
import { writeAll } from "./write-ahead-log.ts";

/** Minimum size of a file. @default 512 KiB: a few thousand records */
const bytesMin = 524_288;
/** Size of the first page. The snapshot starts in it, so zeroing it invalidates the snapshot. */
const firstPage = 4_096;

export interface SavedRecords {
  readonly commit: number;
  readonly entries: readonly (readonly [key: string, value: string])[];
}

/** The open spare files. Calls must not overlap. */
export class SpareFiles {
  readonly #files: readonly FileHandle[];
  readonly #diskId: string;
  #nextIndex = 0;

  private constructor(files: readonly FileHandle[], diskId: string) {
    this.#files = files;
    this.#diskId = diskId;
  }

  /** Opens the files, creating any that are missing. File system errors propagate. */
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

  /** Returns the newest snapshot that has not been cleared. */
  async read(): Promise<SavedRecords | undefined> {
    let newest: SavedRecords | undefined;
    for (const [index, file] of this.#files.entries()) {
      const saved = await this.#readFile(file);
      if (saved === undefined || saved.commit < (newest?.commit ?? 0)) continue;
      newest = saved;
      this.#nextIndex = 1 - index;
    }
    return newest;
  }

  /** Preallocates as much as the disk allows. A shortfall surfaces in `save`. */
  async reserveSpace(bytes: number): Promise<void> {
    // Double the size, because quotes are escaped inside JSON strings.
    const wanted = Math.max(bytesMin, Math.ceil((bytes * 2) / bytesMin) * bytesMin);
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

  /** Writes a snapshot durably. File system errors propagate. @throws AgentError STORE_WRITE_FAILED */
  async save(saved: SavedRecords): Promise<void> {
    const file = this.#files[this.#nextIndex];
    const bytes = Buffer.from(`${checksummedLine(JSON.stringify(saved), this.#diskId)}\n`);
    if (file === undefined) throw new AgentError("STORE_WRITE_FAILED", "the store has no spare files");
    await writeAll(file, bytes, 0);
    await file.sync();
    this.#nextIndex = 1 - this.#nextIndex;
  }

  /** Call once LevelDB has all records. The newest snapshot goes last, so that a crash cannot expose an older one. */
  async clear(): Promise<void> {
    const oldestFirst = this.#nextIndex === 0 ? this.#files : this.#files.toReversed();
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
