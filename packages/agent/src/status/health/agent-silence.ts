/** Decides whether a guest agent has been silent for long enough to restart its guest. Pure. Any doubt starts the count again. */
import type { PingResult } from "@berth/drivers/guest-probes";

/** Of one boot of one guest. Times are boot time. */
export interface Silence {
  readonly hasAnswered: boolean;
  readonly judgedMs: number;
  /** When something else than the guest could last have explained its silence. */
  readonly excusedMs: number;
  readonly sinceMs?: number;
}

/** Each is a reason for silence that a restart would not remove. */
export interface Excuses {
  /** Or frozen, now or at any moment since the last judgement. */
  readonly isPaused: boolean;
  readonly isMigrating: boolean;
  readonly isHeld: boolean;
  readonly isStopping: boolean;
  readonly isStorageLost: boolean;
  readonly isHypervisorDown: boolean;
}

export interface Ping {
  readonly result: PingResult;
  readonly askedMs: number;
}

export interface Moment {
  readonly nowMs: number;
  readonly timeoutMs: number;
  readonly excuses: Excuses;
  /** One that has ended since the last judgement. */
  readonly ping?: Ping | undefined;
}

/** Judgements come every second; a longer gap means that this process or the whole host stood still. */
const gapMaxMs = 3_000;
/** libvirt gives up after 5 s. If it takes much longer to say so, it was stalled itself. */
const pingMaxMs = 8_000;

export function noSilence(nowMs: number): Silence {
  return { hasAnswered: false, judgedMs: nowMs, excusedMs: nowMs };
}

export function judgeSilence(before: Silence, moment: Moment): { silence: Silence; restart: boolean } {
  const { nowMs, timeoutMs, excuses, ping } = moment;
  const hasAnswered = before.hasAnswered || ping?.result === "answered";
  const isDoubtful =
    ping !== undefined &&
    (ping.result === "unknown" || ping.askedMs < before.excusedMs || nowMs - ping.askedMs > pingMaxMs);
  if (Object.values(excuses).includes(true) || nowMs - before.judgedMs > gapMaxMs || isDoubtful)
    return { silence: { ...noSilence(nowMs), hasAnswered }, restart: false };
  if (ping === undefined) return { silence: { ...before, judgedMs: nowMs }, restart: false };
  const silence = { hasAnswered, judgedMs: nowMs, excusedMs: before.excusedMs };
  if (ping.result === "answered" || !hasAnswered) return { silence, restart: false };
  const sinceMs = before.sinceMs ?? nowMs;
  return { silence: { ...silence, sinceMs }, restart: nowMs - sinceMs >= timeoutMs };
}
