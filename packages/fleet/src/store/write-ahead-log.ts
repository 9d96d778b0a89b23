/**
 * The write-ahead log: the latest commits, mirrored in two files of fixed size.
 *
 * Overwriting preallocated space is the cheapest durable write: it changes no file system metadata, so it does not wait
 * for other programs' files. LevelDB's log grows with every write and waits for the whole disk. A commit is therefore
 * durable once it is in both files, and LevelDB receives commits later in batches (`level-record-store.ts`).
 *
 * Each file has two halves. Commits are appended to one half. When it is full and the other half has been checkpointed,
 * writing switches to the other half. The latest commit is thus never overwritten, and every commit stays until LevelDB
 * has it. If one file is damaged, the other is used. A commit that is in neither was never acknowledged.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { encodeEntry, type LogEntry, pageBytes, pagesOf, readEntries } from "./log-entry.ts";

/** Pages per half. @default 64: a checkpoint is awaited about once per 64 small commits, and a file takes half a MiB */
export const halfPages = 64;
const fileBytes = 2 * halfPages * pageBytes;

/** The merged entries of both files by commit number. `last` is the latest number. */
export type LogReading =
  | { readonly kind: "entries"; readonly entries: ReadonlyMap<number, LogEntry>; readonly last: number }
  | { readonly kind: "damaged"; readonly why: string };

/** The open write-ahead log. Appends must not overlap. */
export class WriteAheadLog {
  readonly #files: readonly FileHandle[];
  readonly #diskId: string;
  /** Position of the next entry: the current half, and the number of pages used in it. */
  #half = 0;
  #pagesUsed = 0;

  private constructor(options: { readonly files: readonly FileHandle[]; readonly diskId: string }) {
    this.#files = options.files;
    this.#diskId = options.diskId;
  }

  /** Creates the files of a new store. File system errors propagate. */
  static async create(paths: readonly string[]): Promise<void> {
    for (const path of paths) {
      const file = await open(path, "wx", 0o600);
      try {
        // Write zeros, because the first write to merely reserved space still changes file system metadata.
        await file.write(Buffer.alloc(fileBytes), 0, fileBytes, 0);
        await file.sync();
      } finally {
        await file.close();
      }
    }
  }

  /** Opens the files of an existing store. File system errors propagate. */
  static async open(paths: readonly string[], diskId: string): Promise<WriteAheadLog> {
    const files: FileHandle[] = [];
    try {
      // With O_DSYNC, a write is durable when it returns.
      for (const path of paths) files.push(await open(path, constants.O_RDWR | constants.O_DSYNC));
    } catch (error) {
      for (const file of files) await file.close();
      throw error;
    }
    return new WriteAheadLog({ files, diskId });
  }

  /** Reads both files, and positions the log so that the next entry does not overwrite the latest one. */
  async read(): Promise<LogReading> {
    const entries = new Map<number, LogEntry>();
    let last = 0;
    for (const file of this.#files) {
      const bytes = await file.readFile();
      if (bytes.length !== fileBytes)
        return { kind: "damaged", why: `a write-ahead log file has ${bytes.length} bytes, not ${fileBytes}` };
      for (const { page, entry } of readEntries(bytes, this.#diskId)) {
        entries.set(entry.commit, entry);
        if (entry.commit < last) continue;
        last = entry.commit;
        this.#half = page < halfPages ? 1 : 0;
      }
    }
    return { kind: "entries", entries, last };
  }

  static isSmall(bytes: number): boolean {
    return pagesOf(bytes) <= halfPages;
  }

  hasSpace(bytes: number): boolean {
    return this.#pagesUsed + pagesOf(bytes) <= halfPages;
  }

  /** Switches to the other half, whose entries must already be in LevelDB. */
  switchHalf(): void {
    this.#half = 1 - this.#half;
    this.#pagesUsed = 0;
  }

  /** Appends an entry durably to both files. The entry must fit into the current half. */
  async append(bytes: Buffer): Promise<void> {
    const at = (this.#half * halfPages + this.#pagesUsed) * pageBytes;
    await Promise.all(this.#files.map((file) => writeAll(file, bytes, at)));
    this.#pagesUsed += pagesOf(bytes.length);
  }

  encode(entry: LogEntry): Buffer {
    return encodeEntry(entry, this.#diskId);
  }

  async close(): Promise<void> {
    await Promise.all(this.#files.map((file) => file.close()));
  }
}

export async function writeAll(file: FileHandle, bytes: Buffer, at: number): Promise<void> {
  for (let written = 0; written < bytes.length; ) {
    written += (await file.write(bytes, written, bytes.length - written, at + written)).bytesWritten;
  }
}
