import { formatDuration } from "@berth/model";
import { conditionOf } from "@berth/runtime/agent-error";
import { CliError } from "./cli-error.ts";
import type { Session } from "./session.ts";

const periodMs = 500;
/** An agent that is stuck for this long ends itself. */
const busyMsMax = 60_000;

export type Progress = { readonly done: true } | { readonly done: false; readonly left: string };

export interface Wait {
  readonly poll: () => Promise<Progress>;
  readonly timeoutSeconds: number;
  /** Names the operation for error messages, such as `the drain`. */
  readonly what: string;
  /** Suppresses progress notes, because `poll` prints its own. @default false */
  readonly quiet?: boolean;
  /** How long the responses of a busy agent may be late. @default a minute */
  readonly busyMs?: number;
}

/** @throws CliError NOT_DONE_YET on timeout or SIGINT; the operation itself continues */
export async function waitUntil(wait: Wait, session: Session): Promise<void> {
  const { poll, timeoutSeconds, what, quiet, busyMs = busyMsMax } = wait;
  const signal = session.terminal.interruptSignal();
  const endMs = performance.now() + timeoutSeconds * 1000;
  let lastReported = "";
  for (;;) {
    const progress = await repeatWhileLate(poll, signal, Math.min(busyMs, endMs - performance.now()));
    if (progress.done) return;
    if (progress.left !== lastReported && quiet !== true) session.note(progress.left);
    lastReported = progress.left;
    if (signal.aborted) throw new CliError("NOT_DONE_YET", `stopped waiting; ${what} continues`);
    if (performance.now() >= endMs) {
      throw new CliError(
        "NOT_DONE_YET",
        `not done within ${formatDuration(timeoutSeconds)}: ${progress.left}; ${what} continues`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, periodMs));
  }
}

/** Repeats a query whose response is late, because the operation that a command waits for can keep the agent busy. */
export async function repeatWhileLate<T>(query: () => Promise<T>, signal: AbortSignal, limitMs: number): Promise<T> {
  const endMs = performance.now() + Math.min(limitMs, busyMsMax);
  for (;;) {
    try {
      return await query();
    } catch (error) {
      if (conditionOf(error) !== "RESPONSE_LATE" || signal.aborted || performance.now() >= endMs) throw error;
    }
  }
}
