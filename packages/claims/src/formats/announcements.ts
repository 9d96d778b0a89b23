/**
 * Announcements are hold orders that hold nothing. They spread and expire like holds, under subjects that no host can
 * have. All end with the suffix of a restart, so 0.2.0+e1c7737 hides them, and 0.2.0+500fbbe only relays them.
 */
import type { HostId } from "../base/types.ts";
import type { HoldOrder, HoldSubject } from "./hold-messages.ts";

const suffix = " (restart)";
const powerOffSuffix = ` powers off${suffix}`;

/** Announces an agent restart (`restart-grace.ts`). */
export function restartSubject(host: HostId): HoldSubject {
  return `host/${host}${suffix}`;
}

/** Announces that a voter leaves with its host, and may not return. */
export function powerOffSubject(host: HostId): HoldSubject {
  return `host/${host}${powerOffSuffix}`;
}

export const fleetShutdownSubject: HoldSubject = `host/* shutdown v1${suffix}`;
/** Accompanies a shutdown of the fleet after which the hosts power off. */
export const fleetPowerOffSubject: HoldSubject = `host/* power-off v1${suffix}`;

export function isAnnouncement({ subject }: Pick<HoldOrder, "subject">): boolean {
  return subject.startsWith("host/") && subject.endsWith(suffix);
}

export function isPowerOff({ subject }: Pick<HoldOrder, "subject">): boolean {
  return subject.startsWith("host/") && subject.endsWith(powerOffSuffix);
}
