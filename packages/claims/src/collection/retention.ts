/** How long a host keeps what it knows of a former guest. Tests shorten all of these with `HostInit.retentionMs`. */

/** State records, and the upper bound of the other times. */
export const defaultRetentionMs = 24 * 3_600_000;

/** Policy has reached every host long before. */
export function forgetAfterMs(retentionMs: number): number {
  return Math.min(retentionMs, 600_000);
}

/** Between two searches of a voter for registers to delete. */
export function sweepPeriodMs(retentionMs: number): number {
  return Math.min(retentionMs, 3_600_000);
}
