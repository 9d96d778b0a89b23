import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";

/** Gives a host devices that reset it in time, while its guests keep running. */
export const watchdogSetUpCommand =
  "/usr/lib/berth/current/deploy/watchdog.sh install && systemctl restart berth-dead-man";

/**
 * The drivers that can reset the host later than the timeout in sysfs says, by their identity, with the milliseconds
 * that one second of that timeout can take (Linux 6.1, drivers/watchdog). `deploy/watchdog.sh` has the same table. A
 * pretimeout needs no row, because it is counted back from the timeout.
 */
export const slowDrivers: ReadonlyMap<string, number> = new Map([
  // Intel's TCO timer resets the host only at its second expiry, unless the firmware acts on the first.
  ["iTCO_wdt", 2_000],
  // The firmware's WDAT table may describe that same timer.
  ["wdat_wdt", 2_000],
  // With action=1, which sysfs does not show, the first expiry only raises an interrupt.
  ["SBSA Generic Watchdog", 2_000],
  // The driver counts 1,024 ticks of about a millisecond for each second.
  ["i6300ESB timer", 1_024],
]);

const softdogIdentity = "Software Watchdog";
/** Intel AMT's device only raises an alarm. */
const amtIdentity = "iamt_wdt";

const read = (directory: string, name: string) => readOrUndefined(join(directory, name))?.trim();

/**
 * The longest time from a feed until the device resets the host, or undefined if sysfs does not show that it will.
 * @param isOpen whether the feeder has the device open
 */
export function watchdogResetMs(device: string, sysfs: string, isOpen = false): number | undefined {
  const attributes = attributesOf(device, sysfs);
  if (basename(device) !== "watchdog" || existsSync(attributes))
    return timeoutMs(attributes, slowDrivers.get(read(attributes, "identity") ?? ""));
  const ipmi = join(sysfs, "module/ipmi_watchdog");
  // An open device holds a reference to its module. Without one, another driver outside the class has the name.
  if (isOpen && read(ipmi, "refcnt") === "0") return undefined;
  return read(ipmi, "parameters/action") === "none" ? undefined : timeoutMs(join(ipmi, "parameters"));
}

/** A driver with `nowayout` keeps its timer running once it has been opened. */
export function canBeDisarmed(device: string, sysfs: string): boolean {
  if (!/^watchdog\d*$/.test(basename(device)) || !device.startsWith("/dev/")) return true;
  const nowayout = read(attributesOf(device, sysfs), "nowayout");
  return nowayout === undefined ? read(sysfs, "module/ipmi_watchdog/parameters/nowayout") === "N" : nowayout === "0";
}

/** If the device is softdog, returns the identity of hardware that could also reset a host whose kernel hangs. */
export function hardwareBesideSoftdog(device: string, sysfs: string): string | undefined {
  if (read(attributesOf(device, sysfs), "identity") !== softdogIdentity) return undefined;
  return readdirSync(join(sysfs, "class/watchdog"))
    .map((name) => read(attributesOf(name, sysfs), "identity"))
    .find((identity) => identity !== undefined && identity !== softdogIdentity && identity !== amtIdentity);
}

/** /dev/watchdog is an alias of the first device, unless a driver outside the class has taken it, as IPMI's does. */
function attributesOf(device: string, sysfs: string): string {
  return join(sysfs, "class/watchdog", basename(device) === "watchdog" ? "watchdog0" : basename(device));
}

function timeoutMs(directory: string, msPerSecond = 1_000): number | undefined {
  const seconds = Number(read(directory, "timeout"));
  return seconds > 0 ? seconds * msPerSecond : undefined;
}
