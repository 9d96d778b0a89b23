/**
 * The format of a commit in the write-ahead log: one checksummed line that starts at a page boundary. The rest of its
 * last page keeps old data; the newline marks the end, and the checksum shows whether the line is valid.
 */
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import type { EntryChange } from "./store-contents.ts";

/** The unit that a write can tear. Entries start at multiples of it, so no write touches an acknowledged entry. */
export const pageBytes = 4096;

export interface LogEntry {
  readonly commit: number;
  /** Absent if the commit was too big for the write-ahead log and went directly to LevelDB. */
  readonly changes?: readonly EntryChange[];
}

/** The checksum covers `diskId`, so entries from another store are invalid. */
export function encodeEntry(entry: LogEntry, diskId: string): Buffer {
  return Buffer.from(`${checksummedLine(JSON.stringify(entry), diskId)}\n`);
}

export function pagesOf(bytes: number): number {
  return Math.ceil(bytes / pageBytes);
}

export function readEntries(
  file: Buffer,
  diskId: string,
): readonly { readonly page: number; readonly entry: LogEntry }[] {
  const found: { readonly page: number; readonly entry: LogEntry }[] = [];
  for (let page = 0; page * pageBytes < file.length; ) {
    const end = file.indexOf("\n", page * pageBytes);
    const text = end < 0 ? undefined : readChecksummedLine(file.toString("utf8", page * pageBytes, end), diskId);
    if (text === undefined) {
      page += 1;
      continue;
    }
    found.push({ page, entry: JSON.parse(text) as LogEntry });
    page += pagesOf(end + 1 - page * pageBytes);
  }
  return found;
}
