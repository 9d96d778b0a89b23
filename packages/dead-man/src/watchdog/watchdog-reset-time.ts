import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";

/** Gives a host devices that reset it in time, while its guests keep running. */
export const watchdogSetUpCommand =
  "/usr/lib/berth/current/deploy/watchdog.sh install && systemctl restart berth-dead-man";

/** The longest time from a feed until the device resets the host, or undefined if sysfs does not show that it will. */
export function watchdogResetMs(device: string, sysfs: string): number | undefined {
  const read = (directory: string, name: string) => readOrUndefined(join(directory, name))?.trim();
  const timeoutMs = (directory: string, expiries: number) => {
    const seconds = Number(read(directory, "timeout"));
    return seconds > 0 ? seconds * 1000 * expiries : undefined;
  };
  // /dev/watchdog is an alias of the first device, unless a driver outside the class has taken it, as IPMI's does.
  const isUnnumbered = basename(device) === "watchdog";
  const attributes = join(sysfs, "class/watchdog", isUnnumbered ? "watchdog0" : basename(device));
  if (isUnnumbered && !existsSync(attributes)) {
    const parameters = join(sysfs, "module/ipmi_watchdog/parameters");
    return read(parameters, "action") === "none" ? undefined : timeoutMs(parameters, 1);
  }
  // Intel's TCO timer resets the host only at its second expiry, unless the firmware acts on the first.
  return timeoutMs(attributes, read(attributes, "identity") === "iTCO_wdt" ? 2 : 1);
}
