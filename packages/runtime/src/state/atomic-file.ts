import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { withReserve } from "./space-reserve.ts";

/**
 * Replaces a file so that a reader, and the process that starts after a crash, sees the old text or the new one and nothing
 * between: written beside it, synced, renamed over it, and the folder synced so that the rename itself lasts.
 * On a full disk the reserve beside it makes room. One writer at a time (see `file-lock.ts`), so the name beside it is fixed and a killed writer leaves one file at most.
 */
export function writeFileAtomically(path: string, text: string): void {
  const folder = dirname(path);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const temporary = `${path}.new`;
  try {
    withReserve(path, () => writeDraft(temporary, text));
    renameSync(temporary, path);
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  }
  syncFolder(folder);
}

function writeDraft(path: string, text: string): void {
  const file = openSync(path, "w", 0o600);
  try {
    const bytes = Buffer.from(text);
    for (let written = 0; written < bytes.length; ) written += writeSync(file, bytes, written);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

function syncFolder(folder: string): void {
  const handle = openSync(folder, "r");
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
