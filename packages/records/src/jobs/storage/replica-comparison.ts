/**
 * Compares the replicas of a volume by digests. DRBD's own verification needs `verify-alg` on both hosts, and refuses a
 * connection while their settings differ. It also marks the blocks, so that the next connection overwrites one side.
 */
import type { Task } from "../../task.ts";

export interface ComparisonPorts {
  /** Reads the range on both hosts now, although not at the same instant. */
  digests(offset: number, bytes: number): Task<readonly string[]>;
  /** Receives a block that the guest writes so often that its replicas cannot be compared. */
  onBusy(offset: number): void;
  onProgress(comparedBytes: number): void;
}

export const blockBytes = 2 ** 20;
const chunkBytes = 64 * blockBytes;
/** A block that the guest is writing differs only for a moment, so each is read several times. */
const readings = 3;
/** More would tell the operator nothing new, and each takes several readings. */
export const differencesMax = 20;

/** Returns the offsets of the blocks that differ. */
export function* differingBlocks(ports: ComparisonPorts, volumeBytes: number): Task<readonly number[]> {
  const found: number[] = [];
  function* compare(offset: number, bytes: number): Task {
    const seen = new Set<string>();
    for (let left = bytes > blockBytes ? 1 : readings; left > 0; left -= 1) {
      if (found.length >= differencesMax) return;
      const [one, other] = yield* ports.digests(offset, bytes);
      if (one === other) return;
      seen.add(`${one} ${other}`);
    }
    if (bytes <= blockBytes) return void (seen.size > 1 ? ports.onBusy(offset) : found.push(offset));
    const half = Math.ceil(bytes / 2 / blockBytes) * blockBytes;
    yield* compare(offset, half);
    yield* compare(offset + half, bytes - half);
  }
  for (let offset = 0; offset < volumeBytes && found.length < differencesMax; offset += chunkBytes) {
    const bytes = Math.min(chunkBytes, volumeBytes - offset);
    yield* compare(offset, bytes);
    ports.onProgress(offset + bytes);
  }
  return found;
}
