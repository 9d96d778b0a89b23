/** Decides when an unresponsive guest agent justifies restarting its guest. Any uncertainty resets the timer. */
import type { PingResult } from "@berth/drivers/guest-probes";

/** The timer state for one boot of one guest. Times are on the boot-time clock. */
export interface Silence {
  readonly hasAnswered: boolean;
  readonly evaluatedMs: number;
  /** The last time at which something other than the guest could have explained the missing responses. */
  readonly excusedMs: number;
  /** Since when the guest agent has been silent and `activity` unchanged. */
  readonly sinceMs?: number;
  readonly activity?: number | undefined;
}

/** Conditions that explain missing responses and that a restart would not fix. */
export interface Excuses {
  /** Whether the guest is paused or frozen, or was at any time since the last evaluation. */
  readonly isPaused: boolean;
  readonly isMigrating: boolean;
  readonly isHeld: boolean;
  readonly isStopping: boolean;
  readonly isStorageLost: boolean;
  readonly isHypervisorDown: boolean;
}

export interface Ping {
  readonly result: PingResult;
  readonly sentMs: number;
  /** The guest's count of disk requests and sent packets after a silent ping, if it could be read. */
  readonly activity?: number | undefined;
}

export interface SilenceInput {
  readonly nowMs: number;
  readonly timeoutMs: number;
  readonly excuses: Excuses;
  /** The ping, if any, that completed since the last evaluation. */
  readonly ping?: Ping | undefined;
}

/** Evaluations run every second. A longer gap means that this process or the whole host stalled. */
const gapMaxMs = 3_000;
/** libvirt times a ping out after 5 s. If the result takes much longer, libvirt itself was stalled. */
const pingMaxMs = 8_000;

export function noSilence(nowMs: number): Silence {
  return { hasAnswered: false, evaluatedMs: nowMs, excusedMs: nowMs };
}

export function evaluateSilence(before: Silence, input: SilenceInput): { silence: Silence; restart: boolean } {
  const { nowMs, timeoutMs, excuses, ping } = input;
  const hasAnswered = before.hasAnswered || ping?.result === "answered";
  const isUncertain =
    ping !== undefined &&
    (ping.result === "unknown" || ping.sentMs < before.excusedMs || nowMs - ping.sentMs > pingMaxMs);
  if (Object.values(excuses).includes(true) || nowMs - before.evaluatedMs > gapMaxMs || isUncertain)
    return { silence: { ...noSilence(nowMs), hasAnswered }, restart: false };
  if (ping === undefined) return { silence: { ...before, evaluatedMs: nowMs }, restart: false };
  const silence = { hasAnswered, evaluatedMs: nowMs, excusedMs: before.excusedMs };
  if (ping.result === "answered" || !hasAnswered) return { silence, restart: false };
  const { activity } = ping;
  // A guest that still works has lost only its guest agent.
  const isIdle = activity !== undefined && activity === before.activity;
  const sinceMs = isIdle ? (before.sinceMs ?? nowMs) : nowMs;
  return { silence: { ...silence, sinceMs, activity }, restart: nowMs - sinceMs >= timeoutMs };
}
