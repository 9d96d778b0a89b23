/** The dead-man's side of the watchdog device: it names the devices, gives its verdict, and reports what guards the host. */
import { type DeadManFeed, type Now, permitOf, type StopVerdict } from "@berth/claims";
import type { DeadManHeartbeat } from "../dead-man-link.ts";
import type { DeviceSet, FeederFiles, FeederState } from "./feeder-files.ts";
import { findDevices } from "./watchdog-devices.ts";
import { watchdogSetUpCommand } from "./watchdog-reset-time.ts";

export interface GuardReport extends Pick<DeadManHeartbeat, "watchdog" | "watchdogTimeoutMs" | "guard" | "isArmed"> {
  readonly problem?: string;
}

export interface GuardDependencies {
  readonly files: FeederFiles;
  /** Absent if systemd runs the feeder. */
  readonly startFeeder?: () => void;
  readonly sysfs?: string;
}

/** `none` accepts the risk of having no device. `default` is the set-up's link, which a host need not have. */
export type DeviceChoice = "none" | { readonly path: string; readonly isDefault: boolean } | undefined;

/** Another program may change a timeout or a link. */
const searchMs = 2_000;
/** The feeder reports every 250 ms, and disarms a device 3 s after it last reported it as fed. */
const armedMs = 700;
/** A feeder that has been silent for this long no longer guards the host. It would have reset an armed one by now. */
const silentMs = 5_000;
const restartMs = 1_000;

export class HostGuard {
  readonly #deps: GuardDependencies;
  readonly #choice: DeviceChoice;
  #found: DeviceSet = { devices: [] };
  #feeder: FeederState | undefined;
  #startedMs: number | undefined;
  #nextSearchMs = 0;
  #nextStartMs = 0;
  #writeProblem: string | undefined;

  constructor(deps: GuardDependencies, choice: DeviceChoice) {
    this.#deps = deps;
    this.#choice = choice;
  }

  /** Called at every poll. A full run directory must not end the dead-man. */
  publish(verdict: StopVerdict | undefined, feed: DeadManFeed | undefined, now: Now): void {
    const { files, startFeeder } = this.#deps;
    this.#startedMs ??= now.bootMs;
    const before = `${this.#feeder?.state} ${this.#feeder?.failed}`;
    if (this.#found.devices.length > 0) this.#feeder = files.readState() ?? this.#feeder;
    if (now.bootMs >= this.#nextSearchMs || `${this.#feeder?.state} ${this.#feeder?.failed}` !== before)
      this.#search(now);
    try {
      files.writeVerdict(verdict);
      // @until 0.7.0: an agent of release 0.5.0 writes no permit, and its dead-man may have left a device armed.
      if (feed !== undefined && feed.watchdogMs === undefined) files.writePermit(permitOf(feed));
      files.writeDevices(this.#found);
      this.#writeProblem = undefined;
    } catch (error) {
      this.#writeProblem = `the files of the watchdog device cannot be written: ${(error as Error).message}`;
    }
    const isMissing = this.#found.devices.length > 0 && now.bootMs - (this.#feeder?.atMs ?? 0) > armedMs;
    if (!isMissing || now.bootMs < this.#nextStartMs) return;
    this.#nextStartMs = now.bootMs + restartMs;
    startFeeder?.();
  }

  report(now: Now): GuardReport {
    const [choice, feeder, { devices, timeoutMs, problem }] = [this.#choice, this.#feeder, this.#found];
    if (choice === "none") return { watchdog: "absent" };
    const advice = problem && {
      problem: `${problem}: check its driver, and run \`${watchdogSetUpCommand}\` on the host`,
    };
    if (devices.length === 0 && choice?.isDefault !== false) return { watchdog: "absent", guard: "unguarded" };
    if (timeoutMs === undefined || feeder?.state === "failed")
      return { watchdog: "failed", guard: "unguarded", ...advice };
    if (now.bootMs - Math.max(feeder?.atMs ?? 0, this.#startedMs ?? now.bootMs) > silentMs) {
      const silence = "no process feeds the watchdog device: see `systemctl status berth-watchdog`";
      return { watchdog: "failed", guard: "unguarded", problem: silence };
    }
    const isCurrent = feeder !== undefined && now.bootMs - feeder.atMs <= armedMs && feeder.timeoutMs === timeoutMs;
    return {
      watchdog: feeder?.state === "stopped" ? "stopped" : "fed",
      watchdogTimeoutMs: timeoutMs,
      guard: timeoutMs,
      isArmed: isCurrent && feeder.state === "fed" && this.#writeProblem === undefined,
      ...(this.#writeProblem === undefined ? advice : { problem: this.#writeProblem }),
    };
  }

  #search(now: Now): void {
    this.#nextSearchMs = now.bootMs + searchMs;
    if (typeof this.#choice !== "object") return;
    try {
      this.#found = findDevices(this.#choice.path, this.#feeder, this.#deps.sysfs);
    } catch {
      // The set-up is replacing the links.
      this.#nextSearchMs = now.bootMs;
    }
  }
}
