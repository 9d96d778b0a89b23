import type { Command } from "commander";
import type { Session } from "./session.ts";

export interface Screen {
  /** Output for stdout. */
  readonly text: string;
  /** Lines for stderr. */
  readonly notes: readonly string[];
}

export interface WatchOptions {
  readonly watch?: true;
}

/** Refresh interval in watch mode: fast enough for a reader, and no faster than the agent detects changes. */
const periodMs = 2_000;
const clear = "\u001b[H\u001b[J";

export function addWatchOption(command: Command): Command {
  return command.option("-w, --watch", "refresh every two seconds until interrupted");
}

/**
 * Prints the screen that `render` returns. With `-w` it refreshes until SIGINT, and reports and retries if the agent
 * becomes unreachable. On a terminal each screen replaces the previous one; in a pipe, screens are separated by an
 * empty line.
 */
export async function show(session: Session, { watch }: WatchOptions, render: () => Promise<Screen>): Promise<void> {
  if (watch !== true) {
    print(session, await render());
    return;
  }
  const signal = session.terminal.interruptSignal();
  const { isTerminal } = session.terminal.stdout;
  for (let first = true; !signal.aborted; first = false) {
    const screen = await (first ? render() : renderOrReport(render));
    if (isTerminal) session.data(clear);
    else if (!first) session.data("\n");
    print(session, screen);
    await pause(signal);
  }
}

function print(session: Session, { text, notes }: Screen): void {
  session.data(text);
  for (const note of notes) session.note(note);
}

async function renderOrReport(render: () => Promise<Screen>): Promise<Screen> {
  try {
    return await render();
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "AGENT_UNREACHABLE") throw error;
    return { text: "", notes: [`${error.message}; retrying`] };
  }
}

function pause(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, periodMs);
    signal.addEventListener("abort", end, { once: true });
  });
}
