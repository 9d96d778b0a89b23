/** When a guest that was asked to shut down is powered off, unless the configuration sets a timeout. */

/** Enough for a usual shutdown. */
export const usualShutdownMs = 60_000;
/** A guest that has written within this time may still be flushing a database or installing updates. */
const quietMs = 30_000;
/** A guest that ignores the request and works on would otherwise never stop. */
const longestShutdownMs = 30 * 60_000;
/** The write counter is read this often. */
export const writesPollMs = 10_000;

/** The readings of a guest's write counter since it was asked to shut down. */
export interface SeenWrites {
  readonly bytes: number;
  readonly readMs: number;
  readonly changedMs: number;
}

export function withReading(before: SeenWrites | undefined, bytes: number, atMs: number): SeenWrites {
  return { bytes, readMs: atMs, changedMs: before?.bytes === bytes ? before.changedMs : atMs };
}

/** Only a reading shows that the guest was quiet, so the next one is awaited unless it is overdue. */
export function powerOffMs(askedMs: number, writes: SeenWrites | undefined): number {
  if (writes === undefined) return askedMs + usualShutdownMs;
  const dueMs = Math.max(askedMs + usualShutdownMs, writes.changedMs + quietMs);
  return Math.min(writes.readMs >= dueMs ? dueMs : dueMs + 2 * writesPollMs, askedMs + longestShutdownMs);
}
