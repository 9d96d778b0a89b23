import type { FeedPermit, Guard, StopVerdict } from "../base/guard.ts";
import type { Profile } from "../base/types.ts";

/** The decisions about the watchdog device (protocol, step 27). They are part of `rules.ts`. */
export const guardRules = Object.freeze({
  // `deploy/feed-watchdog.sh` repeats the first two rules, and a test compares them.

  /** The device is fed for as long as the reset would still come in time. Its timer runs beside the lease. */
  feedsForLease: ({ leaseEndMs, allowedMs }: FeedPermit, timeoutMs: number, nowMs: number): boolean =>
    nowMs < leaseEndMs + Math.max(0, allowedMs - timeoutMs),
  /** After that it is fed only on a verdict that the dead-man has reached since the last lease. */
  feedsForVerdict: ({ leaseEndMs }: FeedPermit, { coversMs, untilMs }: StopVerdict, nowMs: number): boolean =>
    leaseEndMs <= coversMs && nowMs < untilMs,
  /** The dead-man gives its verdict only while every listed guest is stopped and no tool is left. */
  givesVerdict: (unstopped: number): boolean => unstopped === 0,
  /** A guest executes only while its device is armed, and its claim promises no more than the host can keep. */
  mayExecute: (stated: Guard | undefined, actual: Guard | undefined, isArmed: boolean): boolean => {
    if (actual === undefined) return true;
    if (actual === "unguarded") return stated === "unguarded";
    return isArmed && (stated === "unguarded" || (stated ?? 0) >= actual);
  },
  /** How long a successor waits after the voters' grants have expired: the part of the timeout that D_A lacks. */
  waitMs: (guard: Guard | undefined, { stopMs, watchdogMs, rho, clockResolutionMs }: Profile): number => {
    if (guard === "unguarded") return Number.POSITIVE_INFINITY;
    const uncoveredMs = (guard ?? 0) - stopMs - watchdogMs;
    return uncoveredMs > 0 ? Math.ceil((uncoveredMs * (1 + rho)) / (1 - rho)) + clockResolutionMs : 0;
  },
  /** An unguarded former owner is switched off before its guest starts, because a storage fence stops no process. */
  needsPowerOff: (guard: Guard | undefined): boolean => guard === "unguarded",
});
