import { fstatSync, statSync, writeSync } from "node:fs";
import { isRunByScript } from "./script-detection.ts";

/** The command's I/O and environment, which tests replace. Data goes to `stdout`, and everything else to `stderr`. */
export interface Terminal {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Returns the current time in milliseconds since 1970. */
  readonly nowMs: () => number;
  /**
   * Returns a signal that aborts on SIGINT or SIGTERM, for a graceful shutdown. Until this method is called, both
   * signals end the process immediately, which suits read-only commands.
   */
  interruptSignal(): AbortSignal;
  /** Prompts the operator; absent in a script or a pipe. */
  readonly prompter?: Prompter;
}

export interface Prompter {
  /** Reads one line, without echo if `hidden`. Returns undefined if the operator cancels with Ctrl-C or Ctrl-D. */
  ask(question: string, hidden?: boolean): Promise<string | undefined>;
  /** Shows a countdown. Returns true if a key stopped it, and false if it ran out. Ctrl-C ends the process. */
  countDown(seconds: number): Promise<boolean>;
}

export interface TextSink {
  readonly isTerminal: boolean;
  readonly columns: number | undefined;
  write(text: string): void;
}

/** If the reader closes the pipe (`berth get guests | head -1`), output stops but the command continues. */
export function processTerminal(): Terminal {
  return {
    stdout: streamSink(process.stdout),
    stderr: streamSink(process.stderr),
    environment: process.env,
    nowMs: Date.now,
    interruptSignal,
    // Avoids `process.stdin`: once it has been accessed, a synchronous read from a pipe fails instead of blocking.
    ...(process.stderr.isTTY && process.getBuiltinModule("node:tty").isatty(0) && !isRunByScript()
      ? { prompter: { ask: askOnTerminal, countDown: countDownOnTerminal } }
      : {}),
  };
}

/** For short commands, in which loading Node's streams would take a tenth of the run time. */
export function outputTerminal(): Terminal {
  return {
    stdout: descriptorSink(1, () => process.stdout),
    stderr: descriptorSink(2, () => process.stderr),
    environment: process.env,
    nowMs: Date.now,
    interruptSignal,
  };
}

function descriptorSink(descriptor: number, stream: () => NodeJS.WriteStream): TextSink {
  const status = fstatSync(descriptor);
  if (status.isCharacterDevice() && status.rdev !== statSync("/dev/null").rdev) return streamSink(stream());
  let slow: ReturnType<typeof streamSink> | undefined;
  return {
    isTerminal: false,
    columns: undefined,
    write(text) {
      let rest = Buffer.from(text);
      try {
        while (slow === undefined && rest.length > 0) rest = rest.subarray(writeSync(descriptor, rest));
      } catch {
        // The pipe is full or closed. Fall back to the stream, which handles both cases.
        slow = streamSink(stream());
      }
      slow?.write(rest);
    },
  };
}

async function askOnTerminal(question: string, hidden = false): Promise<string | undefined> {
  const { createInterface } = await import("node:readline");
  const { Writable } = await import("node:stream");
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  process.stderr.write(question);
  const lines = createInterface({ input: process.stdin, output: hidden ? nowhere : process.stderr, terminal: true });
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  lines.once("line", resolve);
  lines.once("SIGINT", () => lines.close());
  lines.once("close", () => resolve(undefined));
  const answer = await promise;
  lines.close();
  if (hidden || answer === undefined) process.stderr.write("\n");
  return answer;
}

async function countDownOnTerminal(seconds: number): Promise<boolean> {
  const { stdin, stderr } = process;
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  // The terminal of a job with closed input delivers an end-of-file character, or NUL if that came before raw mode.
  const onKey = (keys: Buffer) => {
    if (keys.some((key) => key !== 0 && key !== 4)) resolve(keys.toString());
  };
  let left = seconds;
  const show = () =>
    stderr.write(`\rProceeding in ${String(left).padStart(2)} s. Press any key to stop the countdown.`);
  const timer = setInterval(() => (--left > 0 ? show() : resolve(undefined)), 1_000);
  stdin.setRawMode(true).on("data", onKey).resume();
  show();
  const keys = await promise;
  clearInterval(timer);
  stdin.off("data", onKey).setRawMode(false).pause();
  stderr.write("\n");
  // Raw mode turns Ctrl-C into a character.
  if (keys?.includes("\x03")) process.kill(process.pid, "SIGINT");
  return keys !== undefined;
}

function streamSink(stream: NodeJS.WriteStream): TextSink & { write(bytes: Uint8Array): void } {
  let open = true;
  stream.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    open = false;
  });
  return {
    isTerminal: stream.isTTY === true,
    columns: stream.columns,
    write(text: string | Uint8Array) {
      if (open) stream.write(text);
    },
  };
}

let interruption: AbortSignal | undefined;

/** The first SIGINT or SIGTERM requests a graceful shutdown. A second one ends the process by the default action. */
function interruptSignal(): AbortSignal {
  if (interruption?.aborted === false) return interruption;
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.once(name, () => controller.abort(new DOMException(`${name} received`, "AbortError")));
  }
  interruption = controller.signal;
  return interruption;
}
