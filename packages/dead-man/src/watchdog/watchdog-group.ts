import { existsSync, readdirSync, realpathSync } from "node:fs";
import { basename, join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type Watchdog, WatchdogDevice, type WatchdogState } from "./watchdog-device.ts";
import { hardwareBesideSoftdog, watchdogResetMs, watchdogSetUpCommand } from "./watchdog-reset-time.ts";

interface Member {
  readonly path: string;
  readonly device: WatchdogDevice;
  /** The target of the path when it was opened. A later set-up may point the link at another device. */
  opened?: string;
}

/**
 * The configured device, and those that `deploy/watchdog.sh` has linked in the directory `PATH.d`. All are fed
 * together. The state is that of the configured one, and the first to expire resets the host.
 */
export class WatchdogGroup implements Watchdog {
  readonly #sysfs: string;
  readonly #main: Member;
  readonly #members: readonly Member[];
  readonly #setUpProblem: string | undefined;
  #problem: string | undefined;

  constructor(path: string, sysfs = "/sys") {
    const memberAt = (at: string) => ({ path: at, device: new WatchdogDevice({ path: at }) });
    const names = existsSync(`${path}.d`) ? readdirSync(`${path}.d`) : [];
    this.#sysfs = sysfs;
    this.#main = memberAt(path);
    this.#members = [this.#main, ...names.map((name) => memberAt(join(`${path}.d`, name)))];
    this.#setUpProblem = readOrUndefined(`${path}.problem`)?.trim();
  }

  get state(): WatchdogState {
    return this.#main.device.state;
  }

  get reason(): string {
    const problem = this.#setUpProblem || this.#problem;
    const advice = problem ? `${problem}: check its driver, and run \`${watchdogSetUpCommand}\` on the host` : "";
    return [...this.#members.map(({ device }) => device.reason), advice].filter((text) => text !== "").join("; ");
  }

  /** Reads the time anew, and updates {@link reason} with the result. */
  resetMs(): number | undefined {
    const times = this.#members
      .filter((member) => member === this.#main || member.device.state !== "failed")
      .flatMap(
        ({ path, opened }) => watchdogResetMs(opened ?? targetOf(path), this.#sysfs, opened !== undefined) ?? [],
      );
    this.#problem = times.length === 0 ? this.#unknownReset() : this.#unusedHardware();
    return times.length === 0 ? undefined : Math.min(...times);
  }

  feed(nowMs: number): void {
    for (const member of this.#members) {
      member.device.feed(nowMs);
      if (member.device.state === "fed") member.opened ??= targetOf(member.path);
    }
  }

  starve(): void {
    for (const { device } of this.#members) device.starve();
  }

  disarm(): void {
    for (const { device } of this.#members) device.disarm();
  }

  /** The devices of `berth sim` are files, of which sysfs knows nothing. */
  #unknownReset(): string | undefined {
    const { opened = "" } = this.#main;
    return /^\/dev\/[^/]+$/.test(opened) ? `it is unknown whether and when ${opened} resets the host` : undefined;
  }

  /** Release 0.4.0 configured the first device, which is softdog after a boot at which the hardware's driver was late. */
  #unusedHardware(): string | undefined {
    const { path } = this.#main;
    const hardware = /^watchdog0?$/.test(basename(path)) ? hardwareBesideSoftdog(path, this.#sysfs) : undefined;
    return (
      hardware && `${path} is softdog, which cannot reset a hung kernel, and the dead-man does not feed ${hardware}`
    );
  }
}

function targetOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}
