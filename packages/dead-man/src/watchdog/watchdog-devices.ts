import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { softdogMs } from "@berth/claims";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { DeviceSet, FeederState } from "./feeder-files.ts";
import { canBeDisarmed, hardwareBesideSoftdog, watchdogResetMs } from "./watchdog-reset-time.ts";

/**
 * Finds the device at `path`, and those that `deploy/watchdog.sh` has linked in the directory `PATH.d`. All are fed
 * together, and the first to expire resets the host.
 */
export function findDevices(path: string, feeder?: Pick<FeederState, "state" | "failed">, sysfs = "/sys"): DeviceSet {
  const { state, failed = [] } = feeder ?? {};
  const setUpProblem = readOrUndefined(`${path}.problem`)?.trim();
  if (!existsSync(path)) return { devices: [], problem: setUpProblem || `${path} does not exist` };
  const others = existsSync(`${path}.d`) ? readdirSync(`${path}.d`).map((name) => join(`${path}.d`, name)) : [];
  const paths = [...new Set([path, ...others.filter(existsSync)].map((each) => realpathSync(each)))];
  const devices = paths.map((each) => ({ path: each, canBeDisarmed: canBeDisarmed(each, sysfs) }));
  // A simulated device is a named pipe, of which sysfs knows nothing.
  const resetMs = (each: string) =>
    statSync(each).isFIFO() ? softdogMs : watchdogResetMs(each, sysfs, state === "fed");
  const times = paths.flatMap((each, index) => (failed.includes(index) ? [] : (resetMs(each) ?? [])));
  const problem =
    setUpProblem ||
    (failed.length > 0 && `${failed.map((index) => paths[index]).join(", ")} cannot be fed`) ||
    (times.length === 0 ? `it is unknown whether and when ${paths[0]} resets the host` : unusedHardware(path, sysfs));
  return { devices, ...(times.length > 0 && { timeoutMs: Math.min(...times) }), ...(problem && { problem }) };
}

/** Release 0.4.0 configured the first device, which is softdog after a boot at which the hardware's driver was late. */
function unusedHardware(path: string, sysfs: string): string | undefined {
  const hardware = /^watchdog0?$/.test(basename(path)) ? hardwareBesideSoftdog(path, sysfs) : undefined;
  return hardware && `${path} is softdog, which cannot reset a hung kernel, and ${hardware} is not fed`;
}
