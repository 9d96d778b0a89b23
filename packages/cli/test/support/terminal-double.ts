import { main, type Terminal } from "../../src/index.ts";

export interface Run {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Options of a test run. By default the command behaves as in a pipe. */
export interface RunInit {
  readonly environment?: Readonly<Record<string, string>>;
  readonly isTerminal?: boolean;
  /** Stands in for SIGINT. */
  readonly signal?: AbortSignal;
  /** Answers to successive prompts; further prompts are canceled. If absent, the command runs non-interactively. */
  readonly answers?: readonly string[] | "unattended";
  readonly onOutput?: (text: string) => void;
}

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
    init.answers === undefined ? terminal : { ...terminal, prompter: { ask, countDown } },
  );
  return { exitCode, ...texts };
}
