/** A named pipe stands in for /dev/watchdog. Its reader resets the host when the dead-man's writes stop. */
import { spawnSync } from "node:child_process";
import { constants, openSync } from "node:fs";
import { Socket } from "node:net";
import { SandboxError } from "./sandbox-error.ts";

export interface WatchdogInit {
  readonly path: string;
  /** Maximum time between writes (W in the timing profile). */
  readonly timeoutMs: number;
  readonly onExpired: () => void;
}

const checkIntervalMs = 50;

/** Like a kernel device, the watchdog is armed by the first write and disarmed by the letter V. */
export class SimulatedWatchdog {
  readonly #pipe: Socket;
  readonly #timer: NodeJS.Timeout;
  readonly #init: WatchdogInit;
  #fedMs: number | undefined;

  /** Creates the named pipe. @throws SandboxError SIMULATION_FAILED */
  constructor(init: WatchdogInit) {
    this.#init = init;
    const made = spawnSync("mkfifo", ["-m", "600", init.path], { encoding: "utf8" });
    if (made.status !== 0) {
      const why = made.error?.message ?? made.stderr.trim();
      throw new SandboxError("SIMULATION_FAILED", `cannot create a watchdog device: ${why}`, { cause: made.error });
    }
    // Open for writing too, or the pipe would report end of file when the first dead-man exits.
    const fd = openSync(init.path, constants.O_RDWR | constants.O_NONBLOCK);
    this.#pipe = new Socket({ fd, readable: true, writable: false });
    this.#pipe.on("data", (bytes) => {
      this.#fedMs = bytes.includes("V") ? undefined : performance.now();
    });
    this.#pipe.on("error", () => {});
    this.#timer = setInterval(() => this.#check(), checkIntervalMs);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#pipe.destroy();
  }

  #check(): void {
    if (this.#fedMs === undefined || performance.now() - this.#fedMs < this.#init.timeoutMs) return;
    this.close();
    this.#init.onExpired();
  }
}
