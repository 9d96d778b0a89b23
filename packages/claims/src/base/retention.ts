/** How long a host keeps the state of a former guest. Tests shorten all these times with `HostInit.retentionMs`. */

/** Retention of state records, and the upper bound of the other times in this file. */
export const defaultRetentionMs = 24 * 3_600_000;

/** How long an unused guest stays in memory. A policy change reaches every host long before that. */
export function forgetAfterMs(retentionMs: number): number {
  return Math.min(retentionMs, 600_000);
}

export function sweepPeriodMs(retentionMs: number): number {
  return Math.min(retentionMs, 3_600_000);
}
