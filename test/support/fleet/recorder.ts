import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { RecorderAnswer, RecorderRequest } from "./recorder-messages.ts";
import type { RunRecord } from "./run-record.ts";

const program = fileURLToPath(new URL("./recorder-process.ts", import.meta.url));

/** Returns the machine's monotonic clock in milliseconds. All processes share it, including the recorder. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export class Recorder {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (response: RecorderAnswer) => void>();
  #requests = 0;

  private constructor(child: ChildProcess) {
    this.#child = child;
    child.on("message", (response: RecorderAnswer) => {
      this.#waiting.get(response.id)?.(response);
      this.#waiting.delete(response.id);
    });
    child.on("exit", (code) => {
      for (const [id, settle] of this.#waiting) settle({ id, problem: `the recorder ended with status ${code}` });
      this.#waiting.clear();
    });
  }

  /** Listens for all guests on all hosts, at `<folder>/<host>/<guest>`. */
  static async start(init: { folder: string; hosts: readonly string[]; guests: readonly string[] }): Promise<Recorder> {
    const recorder = new Recorder(fork(program, { stdio: ["ignore", "inherit", "inherit", "ipc"], execArgv: [] }));
    await recorder.#request({ kind: "listen", ...init });
    return recorder;
  }

  /** Records a libvirtd's lifecycle events, across its restarts, until the host is watched at another URI. */
  async watch(host: string, uri: string): Promise<void> {
    await this.#request({ kind: "watch", host, uri });
  }

  async unwatch(host: string): Promise<void> {
    await this.#request({ kind: "unwatch", host });
  }

  async look(sinceMs = 0): Promise<RunRecord> {
    const response = await this.#request({ kind: "look", sinceMs });
    if ("record" in response) return response.record;
    throw new Error("the recorder sent no record");
  }

  async close(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill("SIGKILL");
    await once(this.#child, "exit");
  }

  #request(request: RecorderRequest): Promise<RecorderAnswer> {
    const id = ++this.#requests;
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, (response) => {
        if ("problem" in response) reject(new Error(`${request.kind}: ${response.problem}`));
        else resolve(response);
      });
      this.#child.send({ id, request });
    });
  }
}
