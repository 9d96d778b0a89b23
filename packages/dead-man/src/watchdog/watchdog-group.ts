import { existsSync, readdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type Watchdog, WatchdogDevice, type WatchdogState } from "./watchdog-device.ts";
import { watchdogResetMs, watchdogSetUpCommand } from "./watchdog-reset-time.ts";

/**
 * The configured device, and those that `deploy/watchdog.sh` has linked in the directory `PATH.d`. All are fed
 * together, but only the configured one counts for the state and the time of the reset.
 */
export class WatchdogGroup implements Watchdog {
  readonly #path: string;
  readonly #sysfs: string;
  readonly #main: WatchdogDevice;
  readonly #devices: readonly WatchdogDevice[];
  readonly #setUpProblem: string | undefined;
  /** The target of the path when it was opened. A later set-up may point the link at another device. */
  #opened: string | undefined;
  #isResetUnknown = false;

  constructor(path: string, sysfs = "/sys") {
    this.#path = path;
    this.#sysfs = sysfs;
    this.#main = new WatchdogDevice({ path });
    const names = existsSync(`${path}.d`) ? readdirSync(`${path}.d`) : [];
    this.#devices = [this.#main, ...names.map((name) => new WatchdogDevice({ path: join(`${path}.d`, name) }))];
    this.#setUpProblem = readOrUndefined(`${path}.problem`)?.trim();
  }

  get state(): WatchdogState {
    return this.#main.state;
  }

  get reason(): string {
    const unknown = this.#isResetUnknown && `it is unknown whether and when ${this.#opened} resets the host`;
    const problem = this.#setUpProblem || unknown;
    const advice = problem ? `${problem}: check its driver, and run \`${watchdogSetUpCommand}\` on the host` : "";
    return [...this.#devices.map(({ reason }) => reason), advice].filter((text) => text !== "").join("; ");
  }

  /** Reads the time anew, and updates {@link reason} with the result. */
  resetMs(): number | undefined {
    const resetMs = watchdogResetMs(this.#opened ?? targetOf(this.#path), this.#sysfs);
    // The devices of `berth sim` are files, of which sysfs knows nothing.
    this.#isResetUnknown = resetMs === undefined && /^\/dev\/[^/]+$/.test(this.#opened ?? "");
    return resetMs;
  }

  feed(nowMs: number): void {
    for (const device of this.#devices) device.feed(nowMs);
    if (this.state === "fed") this.#opened ??= targetOf(this.#path);
  }

  starve(): void {
    for (const device of this.#devices) device.starve();
  }

  disarm(): void {
    for (const device of this.#devices) device.disarm();
  }
}

function targetOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}
