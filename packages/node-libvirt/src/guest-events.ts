/** Events from inside a running domain. They share their registration with the lifecycle events. */
import { enumeration, int32, struct } from "./codec.ts";
import { domainLifecycle } from "./domain.ts";
import { domainHandle as domain } from "./handle.ts";

/** VIR_DOMAIN_EVENT_ID_REBOOT */
export const eventReboot = 1;
/** VIR_DOMAIN_EVENT_ID_WATCHDOG */
export const eventWatchdog = 3;

const watchdogActions = ["none", "pause", "reset", "poweroff", "shutdown", "debug", "inject-nmi"] as const;

/** What the hypervisor does about a watchdog device that has expired. */
export type WatchdogAction = (typeof watchdogActions)[number] | "unknown";

export const domainReboot = { ...domainLifecycle, number: 319, message: struct({ callbackId: int32, domain }) };

export const domainWatchdog = {
  ...domainLifecycle,
  number: 321,
  message: struct({ callbackId: int32, domain, action: enumeration<WatchdogAction>(watchdogActions, "unknown") }),
};
