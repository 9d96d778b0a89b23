/**
 * The watchdog device is the last line of defense: it resets the host unless the dead-man writes to it in time. Opening
 * arms the device, every write feeds it, and closing disarms it only after a `V` was written (Linux,
 * Documentation/watchdog/watchdog-api). Setting the timeout needs an ioctl, which Node lacks, so `deploy/watchdog.sh`
 * sets it.
 */
import { closeSync, constants, openSync, writeSync } from "node:fs";

export type WatchdogState = "fed" | "stopped" | "failed" | "absent";

export type Watchdog = Pick<WatchdogDevice, keyof WatchdogDevice>;

const retryMs = 1_000;

export class WatchdogDevice {
  readonly #path: string | undefined;
  #file: number | undefined;
  #state: WatchdogState;
  #nextOpenMs = 0;
  #reason = "";

  constructor(init: { readonly path: string | undefined }) {
    this.#path = init.path;
    this.#state = init.path === undefined ? "absent" : "failed";
  }

  get state(): WatchdogState {
    return this.#state;
  }

  get reason(): string {
    return this.#state === "failed" ? this.#reason : "";
  }

  feed(nowMs: number): void {
    if (this.#path === undefined) return;
    try {
      if (this.#file === undefined && nowMs < this.#nextOpenMs) return;
      this.#file ??= openSync(this.#path, constants.O_WRONLY);
      writeSync(this.#file, "1");
      this.#state = "fed";
    } catch (error) {
      this.#reason = `the watchdog device ${this.#path} cannot be fed: ${(error as Error).message}`;
      this.#state = "failed";
      this.#nextOpenMs = nowMs + retryMs;
    }
  }

  /** Lets the timer reset the host. The device stays open, because closing could be taken for a clean exit. */
  starve(): void {
    if (this.#file !== undefined) this.#state = "stopped";
  }

  /** Disarms the device on a clean exit. Call only when no guest depends on it. */
  disarm(): void {
    if (this.#file === undefined) return;
    writeSync(this.#file, "V");
    closeSync(this.#file);
    this.#file = undefined;
    this.#state = "failed";
    this.#reason = "it was disarmed on exit";
  }
}
