/** Decides when an unresponsive guest agent is reported, and when its guest restarts. Uncertainty resets the timers. */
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
  /** Since when the guest agent has been silent, whatever the guest did. */
  readonly unansweredMs?: number;
  /** `working`: the guest has lost only its guest agent. Only an answer clears the verdict. */
  readonly verdict?: "hung" | "working" | undefined;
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
  /** Undefined if the guest is never restarted. */
  readonly timeoutMs: number | undefined;
  /** Why a guest agent that has not answered yet should: it has opened its channel, or did before a restart. */
  readonly expected?: "connected" | "restarted" | undefined;
  readonly excuses: Excuses;
  /** The ping, if any, that completed since the last evaluation. */
  readonly ping?: Ping | undefined;
}

/** Evaluations run every second. A longer gap means that this process or the whole host stalled. */
const gapMaxMs = 3_000;
/** libvirt times a ping out after 5 s. If the result takes much longer, libvirt itself was stalled. */
const pingMaxMs = 8_000;

const reportAfterMs = 60_000;
/** The time for a boot, and the idle time after which a guest that has worked without its guest agent counts as hung. */
const longAfterMs = 600_000;

export function noSilence(nowMs: number): Silence {
  return { hasAnswered: false, evaluatedMs: nowMs, excusedMs: nowMs };
}

export function evaluateSilence(before: Silence, input: SilenceInput): { silence: Silence; restart: boolean } {
  const { nowMs, timeoutMs, excuses, ping, expected } = input;
  const hasAnswered = before.hasAnswered || ping?.result === "answered";
  const verdict = ping?.result === "answered" ? undefined : before.verdict;
  const isUncertain =
    ping !== undefined &&
    (ping.result === "unknown" || ping.sentMs < before.excusedMs || nowMs - ping.sentMs > pingMaxMs);
  if (Object.values(excuses).includes(true) || nowMs - before.evaluatedMs > gapMaxMs || isUncertain)
    return { silence: { ...noSilence(nowMs), hasAnswered, verdict }, restart: false };
  if (ping === undefined) return { silence: { ...before, evaluatedMs: nowMs }, restart: false };
  const silence = { hasAnswered, evaluatedMs: nowMs, excusedMs: before.excusedMs };
  if (ping.result === "answered" || (!hasAnswered && expected === undefined)) return { silence, restart: false };
  const { activity } = ping;
  // A guest that still works has lost only its guest agent.
  const isIdle = activity !== undefined && activity === before.activity;
  const [sinceMs, unansweredMs] = [isIdle ? (before.sinceMs ?? nowMs) : nowMs, before.unansweredMs ?? nowMs];
  const isReported = nowMs - unansweredMs >= (hasAnswered || expected === "connected" ? reportAfterMs : longAfterMs);
  const isHung = nowMs - sinceMs >= (verdict === "working" ? longAfterMs : reportAfterMs);
  const hasWorked = before.activity !== undefined && !isIdle && nowMs - unansweredMs >= reportAfterMs;
  const found = isHung ? "hung" : hasWorked ? "working" : verdict;
  return {
    silence: { ...silence, sinceMs, activity, unansweredMs, verdict: isReported ? found : verdict },
    restart: hasAnswered && timeoutMs !== undefined && nowMs - sinceMs >= timeoutMs,
  };
}
