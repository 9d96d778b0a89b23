/**
 * A small shell that starts probes for the agent. If the agent forked for each probe, the kernel would copy its page
 * tables, and the next write to each page of its heap would fault.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";

export interface ProbeOutput {
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** From this status on, the shell reports a command that could not be started or that a signal has ended. */
const failedStatus = 126;

/** Runs one command at a time. It does not keep this process alive, and exits with it. */
export class ProbeShell {
  isOpen = true;
  readonly #child = spawn("/bin/sh", [], { cwd: "/", env: { LC_ALL: "C" } });
  /** Ends each command's output on both streams, followed by three digits of its status. */
  readonly #marker = randomUUID();
  #onExit = () => {};

  constructor() {
    const child = this.#child;
    const onExit = () => {
      this.isOpen = false;
      this.#onExit();
    };
    child.on("error", onExit).on("close", onExit).unref();
    child.on("exit", () => this.close());
    // The streams are missing if no file descriptor was left.
    for (const stream of child.stdio ?? []) (stream as Socket | null)?.on("error", () => {}).unref();
  }

  run(words: readonly string[]): Promise<ProbeOutput | undefined> {
    return new Promise((resolve) => {
      const { stdin, stdout, stderr } = this.#child;
      if (!stdin || words.some((word) => word.includes("\0"))) return resolve(undefined);
      this.#onExit = () => resolve(undefined);
      void Promise.all([this.#read(stdout), this.#read(stderr)]).then(([output, errors]) => {
        if (output.status < failedStatus) return resolve({ stdout: output.bytes, stderr: String(errors.bytes) });
        // The children of a killed command may still write, and their output would be taken for the next command's.
        this.close();
        resolve(undefined);
      });
      const [path, end] = [quoted(process.env.PATH ?? "/usr/bin:/bin"), `printf '${this.#marker}%03d' $?`];
      stdin.write(`(export PATH=${path}; exec ${words.map(quoted).join(" ")}) </dev/null; ${end}; ${end} >&2\n`);
    });
  }

  close(): void {
    this.isOpen = false;
    this.#child.stdin?.end();
  }

  #read(stream: NodeJS.ReadableStream): Promise<{ readonly bytes: Buffer; readonly status: number }> {
    const endLength = this.#marker.length + 3;
    const chunks: Buffer[] = [];
    let tail = "";
    return new Promise((resolve) => {
      const onData = (chunk: Buffer) => {
        chunks.push(chunk);
        tail = tail.slice(-endLength) + chunk.toString("latin1");
        const at = tail.indexOf(this.#marker);
        if (at < 0 || tail.length < at + endLength) return;
        stream.off("data", onData);
        const status = Number(tail.slice(at + this.#marker.length, at + endLength));
        resolve({ bytes: Buffer.concat(chunks).subarray(0, at - tail.length), status });
      };
      stream.on("data", onData);
    });
  }
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
