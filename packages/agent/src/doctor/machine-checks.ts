/** The machine under Berth: what leases, tokens and guests rest on. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { uriOf } from "@berth/runtime/config/berth-config";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

/** Any of these is there while its program keeps the wall clock right. */
const clockKeepers = [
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
    `this host is called "${hostname}", as any other may be`,
    "`hostnamectl hostname NAME` gives it a name of its own; a fleet knows its hosts by name",
  );
}

async function clock({ root }: CheckedHost): Promise<readonly CheckResult[]> {
  const file = join(root, "/sys/devices/system/clocksource/clocksource0/current_clocksource");
  const source = readTextOrUndefined(file)?.trim() ?? "unknown";
  if (source.includes("jiffies"))
    return failure(
      `the kernel counts time by ${source}, which loses some under load: a lease could outlast its end`,
      "boot with another clocksource=, such as tsc or hpet",
    );
  if (clockKeepers.some((keeper) => existsSync(join(root, keeper))))
    return ok(`kept right; time is counted by ${source}`);
  return warning(
    "no program is seen that keeps the wall clock right: tokens end and the journal counts by it, leases do not",
    "install chrony, or turn on systemd-timesyncd",
  );
}

async function virtualization({ config, root }: CheckedHost): Promise<readonly CheckResult[]> {
  const uri = uriOf("kvm", config) ?? "";
  if (!uri.startsWith("qemu")) return ok(`not needed for ${uri}`);
  if (existsSync(join(root, "/dev/kvm"))) return ok("/dev/kvm is there");
  return warning(
    "no /dev/kvm: guests of `<domain type='kvm'>` cannot start, those of type qemu are many times slower",
    "turn on virtualization in the firmware (nested virtualization where this is a virtual machine), then `modprobe kvm_intel` or `kvm_amd`",
  );
}

async function watchdog({ agent, root }: CheckedHost): Promise<readonly CheckResult[]> {
  const how = 'docs/installation.md, "Watchdog device", has the three lines that set one up';
  if (agent.watchdog === "")
    return warning("none is used: a guest can run twice if agent and dead-man are stopped at once", how);
  if (existsSync(join(root, agent.watchdog))) return ok(agent.watchdog);
  return failure(`${agent.watchdog} of the configuration is not there`, how);
}

/** In the order in which a host is set up. */
export const machineChecks: readonly HostCheck[] = [
  { name: "name", look: name },
  { name: "clock", look: clock },
  { name: "virtualization", look: virtualization, forGuests: true },
  { name: "watchdog", look: watchdog, forGuests: true },
];
