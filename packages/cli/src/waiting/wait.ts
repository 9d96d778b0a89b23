/** The one loop in which commands wait. It handles timeouts, interrupts, an agent that is away, and progress notes. */
import { setTimeout as delay } from "node:timers/promises";
import type { AgentClient } from "@berth/agent/api/client";
import { formatDuration } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { whyNotCaughtUp } from "./restarted-agent.ts";

const defaultPeriodMs = 500;
const shortestPeriodMs = 25;
/** An agent that is stuck for this long ends itself, and one that has ended is restarted much sooner. */
const defaultAwayMs = 60_000;

/** For a wait that is short or must finish. It leaves the process's handling of signals as it is. */
export const uninterrupted = new AbortController().signal;

export interface Pending {
  readonly done: false;
  /** What has not happened yet. */
  readonly left: string;
  /** Printed when it changes; null prints nothing. @default `left` */
  readonly note?: string | null;
  /** The timeout counts from this poll, as after the end of a step. */
  readonly restartsTimeout?: boolean;
}

export type Progress = { readonly done: true } | Pending;

export interface Wait {
  readonly poll: () => Promise<Progress>;
  readonly timeoutSeconds: number;
  /** Names the operation for error messages, such as `the drain`. */
  readonly what: string;
  /** Ends those messages. @default `${what} continues` */
  readonly afterwards?: string;
  /** Suppresses the notes of `poll`, which prints its own. @default false */
  readonly quiet?: boolean;
  readonly periodMs?: number;
  /** The operation often ends within a period or two, so the first polls are closer together. @default false */
  readonly isBrief?: boolean;
  /** The wait ends normally at its timeout, and the caller decides what follows. @default false */
  readonly mayTimeOut?: boolean;
  /** @default SIGINT and SIGTERM */
  readonly signal?: AbortSignal;
  /** Tries to cancel the operation after an interrupt. One more poll follows. */
  readonly cancel?: () => Promise<unknown>;
  /**
   * Set if the operation is expected to take the agent away, for at most this long. Otherwise the agent gets a minute
   * once it has been reached, and a timeout or interrupt meanwhile is reported as an unreachable agent.
   */
  readonly awayMs?: number;
  /** Set if `poll` concludes from what is not listed. After an absence, this agent must then catch up first. */
  readonly listedBy?: Pick<AgentClient, "status">;
}

/** @throws CliError NOT_DONE_YET on a timeout or an interrupt; AgentError AGENT_UNREACHABLE */
export async function waitUntil(wait: Wait, session: Session): Promise<void> {
  const { timeoutSeconds, periodMs = defaultPeriodMs, afterwards = `${wait.what} continues` } = wait;
  const { signal = session.terminal.interruptSignal() } = wait;
  const poller = new Poller(wait);
  let { cancel } = wait;
  let [sinceMs, shown] = [performance.now(), ""];
  const beganMs = sinceMs;
  // Notes keep the usual period, so that the additional polls of a brief wait print no passing states.
  let noteInMs = 0;
  for (;;) {
    const polledMs = performance.now();
    const progress = await poller.next();
    if (progress.done) return;
    const { left, note = left, restartsTimeout, absence } = progress;
    if (restartsTimeout) sinceMs = performance.now();
    const isLate = !restartsTimeout && performance.now() - sinceMs >= 1_000 * timeoutSeconds;
    if (absence !== undefined && poller.givesUp(signal.aborted || isLate)) {
      if (poller.hasResponded) session.note(`The agent is gone, but ${afterwards}.`);
      throw absence;
    }
    if (signal.aborted && cancel !== undefined) {
      await cancel();
      cancel = undefined;
      continue;
    }
    if (noteInMs <= 0) {
      if (note !== null && note !== shown && (wait.quiet !== true || absence !== undefined)) session.note(note);
      [shown, noteInMs] = [note ?? shown, periodMs];
    }
    if (signal.aborted) throw new CliError("NOT_DONE_YET", `stopped waiting; ${afterwards}`);
    if (isLate && wait.mayTimeOut) return;
    if (isLate)
      throw new CliError("NOT_DONE_YET", `not done within ${formatDuration(timeoutSeconds)}: ${left}; ${afterwards}`);
    const delayMs = wait.isBrief ? Math.min(periodMs, briefDelayMs(beganMs, polledMs)) : periodMs;
    noteInMs -= delayMs;
    // An interrupt ends the delay early.
    await delay(delayMs, undefined, { signal }).catch(() => {});
  }
}

/** Adds at most a quarter to the wait so far, unless the polls are slow, and would keep the agent busy. */
function briefDelayMs(beganMs: number, polledMs: number): number {
  const nowMs = performance.now();
  return Math.max(shortestPeriodMs, (nowMs - beganMs) / 4, 4 * (nowMs - polledMs));
}

/** Turns the absence of an agent into progress. */
class Poller {
  hasResponded = false;
  readonly #wait: Wait;
  #respondedMs = performance.now();
  #wasAway = false;

  constructor(wait: Wait) {
    this.#wait = wait;
  }

  async next(): Promise<{ readonly done: true } | (Pending & { readonly absence?: AgentError })> {
    const { poll, listedBy, awayMs } = this.#wait;
    try {
      const behind = this.#wasAway && listedBy ? await whyNotCaughtUp(listedBy) : undefined;
      this.#wasAway = behind !== undefined;
      const progress = behind === undefined ? await poll() : ({ done: false, left: behind } as const);
      [this.hasResponded, this.#respondedMs] = [true, performance.now()];
      return progress;
    } catch (error) {
      if (!(error instanceof AgentError) || error.code !== "AGENT_UNREACHABLE") throw error;
      const isBusy = error.condition === "RESPONSE_LATE";
      // An agent that was not running in the first place is reported at once.
      if (!this.hasResponded && awayMs === undefined && !isBusy) throw error;
      this.#wasAway ||= !isBusy;
      return { done: false, left: error.message, note: `Waiting: ${error.message}.`, absence: error };
    }
  }

  /** @param isEnding the wait has timed out or was interrupted */
  givesUp(isEnding: boolean): boolean {
    const { awayMs } = this.#wait;
    return (isEnding && awayMs === undefined) || performance.now() - this.#respondedMs >= (awayMs ?? defaultAwayMs);
  }
}
