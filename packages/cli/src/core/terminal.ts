import { fstatSync, statSync, writeSync } from "node:fs";
import { isAskedByScript } from "./asked-by-script.ts";

/** Where the command's texts go. Data to `stdout`, everything else to `stderr`; tests put strings here. */
export interface Terminal {
  readonly stdout: TextSink;
  readonly stderr: TextSink;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Milliseconds since 1970, for ages and times. */
  readonly nowMs: () => number;
  /**
   * A signal that SIGINT and SIGTERM abort, for work that shall end in order. Until it is asked for, they end the
   * process at once, as is right for commands that change nothing.
   */
  interruptSignal(): AbortSignal;
  /** A person who can be asked; absent in a script or a pipe. */
  readonly person?: Person;
}

export interface Person {
  /** One line; undefined when the person gives up (Ctrl-C, Ctrl-D). `hidden`: what is typed is not shown. */
  ask(question: string, hidden?: boolean): Promise<string | undefined>;
  /** Shows a countdown. Returns true if a key stopped it, and false if it ran out. Ctrl-C ends the process. */
  countDown(seconds: number): Promise<boolean>;
}

export interface TextSink {
  readonly isTerminal: boolean;
  readonly columns: number | undefined;
  write(text: string): void;
}

/** The process's own streams. A reader that goes away (`berth get guests | head -1`) ends the output, not the work. */
export function processTerminal(): Terminal {
  return {
    stdout: streamSink(process.stdout),
    stderr: streamSink(process.stderr),
    environment: process.env,
    nowMs: Date.now,
    interruptSignal,
    // Not `process.stdin`: once that is touched, a plain read of a pipe fails instead of waiting.
    ...(process.stderr.isTTY && process.getBuiltinModule("node:tty").isatty(0) && !isAskedByScript()
      ? { person: { ask: askOnTerminal, countDown: countDownOnTerminal } }
      : {}),
  };
}

/** For a short command that asks nothing: loading Node's streams would take a tenth of its time. */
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
        // The pipe is full or its reader has gone: the stream knows what to do.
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
  // The terminal of a job whose input is closed delivers an end-of-file character, or NUL if that arrived before raw mode.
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

/** The first SIGINT or SIGTERM asks for an orderly end, the second one ends the process as if it had no listener. */
function interruptSignal(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.once(name, () => controller.abort(new DOMException(`${name} received`, "AbortError")));
  }
  return controller.signal;
}
