/** A named pipe stands in for /dev/watchdog. Its reader resets the host when the feeds stop. */
import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync, readSync } from "node:fs";
import { softdogMs } from "@berth/claims";
import { SandboxError } from "./sandbox-error.ts";

export interface WatchdogInit {
  readonly path: string;
  /** Maximum time between writes. @default softdog's, which is what a dead-man assumes of a named pipe */
  readonly timeoutMs?: number;
  readonly onExpired: () => void;
}

const checkIntervalMs = 20;

/** Like a kernel device, the watchdog is armed by the first write and disarmed by the letter V. */
export class SimulatedWatchdog {
  readonly #timer: NodeJS.Timeout;
  readonly #init: WatchdogInit;
  readonly #bytes = Buffer.alloc(65_536);
  #pipe: number | undefined;
  #fedMs: number | undefined;

  /** Creates the named pipe. @throws SandboxError SIMULATION_FAILED */
  constructor(init: WatchdogInit) {
    this.#init = init;
    const made = spawnSync("mkfifo", ["-m", "600", init.path], { encoding: "utf8" });
    if (made.status !== 0) {
      const why = made.error?.message ?? made.stderr.trim();
      throw new SandboxError("SIMULATION_FAILED", `cannot create a watchdog device: ${why}`, { cause: made.error });
    }
    // Without a writer, a read returns no bytes instead of failing.
    this.#pipe = openSync(init.path, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#timer = setInterval(() => this.#check(), checkIntervalMs);
  }

  close(): void {
    clearInterval(this.#timer);
    if (this.#pipe !== undefined) closeSync(this.#pipe);
    this.#pipe = undefined;
  }

  /** Reads before it judges, so that a stall of this process resets no host. */
  #check(): void {
    const { timeoutMs = softdogMs, onExpired } = this.#init;
    const nowMs = performance.now();
    const last = this.#lastByte();
    if (last !== undefined) this.#fedMs = last === "V" ? undefined : performance.now();
    if (this.#fedMs === undefined || nowMs - this.#fedMs < timeoutMs - 2 * checkIntervalMs) return;
    this.close();
    onExpired();
  }

  #lastByte(): string | undefined {
    try {
      const count = readSync(this.#pipe ?? -1, this.#bytes);
      return count === 0 ? undefined : this.#bytes.toString("latin1", count - 1, count);
    } catch {
      return undefined;
    }
  }
}
