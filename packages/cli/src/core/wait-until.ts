import { formatDuration } from "@berth/model";
import { CliError } from "./cli-error.ts";
import type { Session } from "./session.ts";

const periodMs = 500;

export type Progress = { readonly done: true } | { readonly done: false; readonly left: string };

export interface Wait {
  readonly poll: () => Promise<Progress>;
  readonly timeoutSeconds: number;
  /** Names the operation for error messages, such as `the drain`. */
  readonly what: string;
  /** Suppresses progress notes, because `poll` prints its own. @default false */
  readonly quiet?: boolean;
}

/** @throws CliError NOT_DONE_YET on timeout or SIGINT; the operation itself continues */
export async function waitUntil({ poll, timeoutSeconds, what, quiet }: Wait, session: Session): Promise<void> {
  const signal = session.terminal.interruptSignal();
  const endMs = performance.now() + timeoutSeconds * 1000;
  let lastReported = "";
  for (;;) {
    const progress = await poll();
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
