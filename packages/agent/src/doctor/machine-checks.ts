import { existsSync } from "node:fs";
import { join } from "node:path";
import { describeGuard } from "@berth/dead-man/watchdog/describe-guard";
import { uriOf } from "@berth/runtime/config/berth-config";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

/** Each of these files indicates a running time synchronization daemon. */
const timeSyncFiles = [
  "run/systemd/timesync/synchronized",
  "run/chrony/chronyd.pid",
  "run/chronyd.pid",
  "run/ntpd.pid",
  "run/ntpsec/ntpd.pid",
  "run/openntpd.pid",
];

async function name({ hostname, memberName = hostname }: CheckedHost): Promise<readonly CheckResult[]> {
  if (memberName !== hostname && !hostname.startsWith(`${memberName}.`))
    return ok(`${hostname}, and ${memberName} in its fleet`);
  if (hostname !== "" && !hostname.startsWith("localhost")) return ok(hostname);
  return failure(
    `the host name "${hostname}" is not unique`,
    "set a unique name with `hostnamectl hostname NAME`; a fleet identifies hosts by name",
  );
}

async function clock({ root }: CheckedHost): Promise<readonly CheckResult[]> {
  const file = join(root, "/sys/devices/system/clocksource/clocksource0/current_clocksource");
  const source = readTextOrUndefined(file)?.trim() ?? "unknown";
  if (source.includes("jiffies"))
    return failure(
      `the kernel's clock source is ${source}, which loses time under load: a lease could expire late`,
      "boot with another clocksource=, such as tsc or hpet",
    );
  if (timeSyncFiles.some((path) => existsSync(join(root, path))))
    return ok(`synchronized; the clock source is ${source}`);
  return warning(
    "no time synchronization detected: token expiry and event times depend on the wall clock, leases do not",
    "install chrony, or enable systemd-timesyncd",
  );
}

async function virtualization({ config, root }: CheckedHost): Promise<readonly CheckResult[]> {
  const uri = uriOf("kvm", config) ?? "";
  if (!uri.startsWith("qemu")) return ok(`not needed for ${uri}`);
  if (existsSync(join(root, "/dev/kvm"))) return ok("/dev/kvm is available");
  return warning(
    "no /dev/kvm: guests of `<domain type='kvm'>` cannot start, and those of type qemu are much slower",
    "enable virtualization in the firmware (nested virtualization if this is a virtual machine), then `modprobe kvm_intel` or `kvm_amd`",
  );
}

async function watchdog({ agent, root, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  const how = 'set up a device as described in docs/installation.md, "Watchdog device"';
  const { state, text } = describeGuard(agent.watchdog, { root });
  if (state === "guarded") return ok(text);
  if (state === "waived") return warning(text, "remove `watchdog: none` from the configuration");
  if (agent.watchdog !== "") return failure(text, how);
  return isMember ? warning(text, how) : ok("not set up yet: `berth fleet init` and `join` do that");
}

export const machineChecks: readonly HostCheck[] = [
  { name: "name", run: name },
  { name: "clock", run: clock },
  { name: "virtualization", run: virtualization, forGuests: true },
  { name: "watchdog", run: watchdog, forGuests: true },
];
