/** On a full disk, a reserve file is truncated to make room for Berth's small state files. It is refilled later. */
import { statSync, truncateSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isNoSpace } from "./no-space.ts";

/** Size of the reserve, enough for several hundred writes. */
export const reserveBytes = 1_048_576;
/** Amount freed per retry: enough for a small file and its directory entry. */
const pieceBytes = 8_192;

export function reservePath(directory: string): string {
  return join(directory, "room.reserve");
}

/** Retries `write` on a full disk, freeing part of the reserve beside `path` each time. */
export function withReserve<T>(path: string, write: () => T): T {
  for (;;) {
    try {
      return write();
    } catch (error) {
      if (!isNoSpace(error) || !shrinkReserve(reservePath(dirname(path)))) throw error;
    }
  }
}

export async function fillReserve(directory: string): Promise<void> {
  const path = reservePath(directory);
  const size = sizeOf(path);
  if (size >= reserveBytes) return;
  const file = await open(path, size === 0 ? "w" : "r+", 0o600);
  try {
    // A sparse file would reserve nothing.
    await file.write(Buffer.alloc(reserveBytes - size), 0, reserveBytes - size, size);
    await file.sync();
  } finally {
    await file.close();
  }
}

function shrinkReserve(path: string): boolean {
  const size = sizeOf(path);
  if (size === 0) return false;
  truncateSync(path, Math.max(0, size - pieceBytes));
  return true;
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}
