import { main, type Terminal } from "../../src/index.ts";

/** What one command line printed, and how it ended. */
export interface Run {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** How a run differs from an ordinary one in a pipe. */
export interface RunInit {
  readonly environment?: Readonly<Record<string, string>>;
  readonly isTerminal?: boolean;
  /** What SIGINT aborts. */
  readonly signal?: AbortSignal;
  /** What a person answers, one question after the other, and gives up then. Without it there is none to be asked. */
  readonly answers?: readonly string[] | "unattended";
  /** Called with each text that is written, on either stream. */
  readonly onOutput?: (text: string) => void;
}

/** Runs one command line in this process, on streams that keep what they are given. */
export async function run(argv: readonly string[], init: RunInit = {}): Promise<Run> {
  const texts = { stdout: "", stderr: "" };
  const sink = (name: keyof typeof texts) => ({
    isTerminal: init.isTerminal ?? false,
    columns: 100,
    write: (text: string) => {
      texts[name] += text;
      init.onOutput?.(text);
    },
  });
  const terminal: Terminal = {
    stdout: sink("stdout"),
    stderr: sink("stderr"),
    environment: init.environment ?? {},
    nowMs: () => 0,
    interruptSignal: () => init.signal ?? new AbortController().signal,
  };
  const answers = typeof init.answers === "object" ? [...init.answers] : [];
  const ask = async (question: string) => {
    terminal.stderr.write(question);
    return answers.shift();
  };
  const countDown = async () => init.answers !== "unattended";
  const exitCode = await main(
    argv,
    init.answers === undefined ? terminal : { ...terminal, person: { ask, countDown } },
  );
  return { exitCode, ...texts };
}
