import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { DeviceSet } from "./feeder-files.ts";
import { findDevices } from "./watchdog-devices.ts";

/** The link that `deploy/watchdog.sh` makes, and that the dead-man's unit names as its default. */
const defaultDevice = "/run/berth-watchdog/device";

export interface GuardDescription {
  /** `waived`: the configuration has `watchdog: none`. */
  readonly state: "guarded" | "unguarded" | "waived";
  readonly text: string;
}

/**
 * Describes what would reset this host, without opening a device.
 * @param configured the value of `watchdog`, or "" for the default
 * @param root the root directory of the host's files
 * @param hasUnit whether the dead-man runs in its unit, without which it has no default device
 */
export function describeGuard(configured: string, { root = "", hasUnit = true } = {}): GuardDescription {
  if (configured === "none")
    return {
      state: "waived",
      text: "not guarded, because of `watchdog: none`: its guests fail over even if it hangs, and may then run twice",
    };
  const sysfs = `${root}/sys`;
  const path = root + (configured || defaultDevice);
  const hasChoice = configured !== "" || (hasUnit && [path, `${path}.problem`].some(existsSync));
  const { devices, timeoutMs, problem }: DeviceSet = hasChoice ? findDevices(path, undefined, sysfs) : { devices: [] };
  if (timeoutMs === undefined) {
    const reason = problem ?? "it has no watchdog device";
    return {
      state: "unguarded",
      text: `unguarded (${reason}): if it fails, its guests wait for a power fence or for \`berth confirm-dead\``,
    };
  }
  const names = devices.map(
    ({ path }) => readOrUndefined(join(sysfs, "class/watchdog", basename(path), "identity"))?.trim() ?? path,
  );
  return {
    state: "guarded",
    text: `guarded by ${names.join(" and ")}, with a timeout of ${timeoutMs / 1000} s: it is reset if it cannot stop its guests`,
  };
}
