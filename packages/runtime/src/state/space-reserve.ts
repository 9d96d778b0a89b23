/**
 * Room that is kept for Berth's own small files, so that they can be written on a full disk: a file beside them that gives up a piece each
 * time one of them finds no room. It is filled again when there is room.
 */
import { statSync, truncateSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isNoSpace } from "./no-space.ts";

/** Bytes of the whole reserve. @default 1 MiB: some hundred starts and changes on a disk that stays full */
export const reserveBytes = 1_048_576;
/** Bytes that are given up at once. @default 8 KiB: a small file and its name */
const pieceBytes = 8_192;

/** Where the reserve of a folder lies. */
export function reservePath(folder: string): string {
  return join(folder, "room.reserve");
}

/** Writes the small file `path`; where the disk is full, in room of the reserve. Throws what `write` throws. */
export function withReserve<T>(path: string, write: () => T): T {
  for (;;) {
    try {
      return write();
    } catch (error) {
      if (!isNoSpace(error) || !givesUpPiece(reservePath(dirname(path)))) throw error;
    }
  }
}

/** Fills the reserve of a folder, unless it is full. Rejects with what the file system throws. */
export async function fillReserve(folder: string): Promise<void> {
  const path = reservePath(folder);
  const size = sizeOf(path);
  if (size >= reserveBytes) return;
  const file = await open(path, size === 0 ? "w" : "r+", 0o600);
  try {
    // Written and not merely made longer: a hole keeps no room.
    await file.write(Buffer.alloc(reserveBytes - size), 0, reserveBytes - size, size);
    await file.sync();
  } finally {
    await file.close();
  }
}

function givesUpPiece(path: string): boolean {
  const size = sizeOf(path);
  if (size === 0) return false;
  truncateSync(path, Math.max(0, size - pieceBytes));
  return true;
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
