/** Reboot, watchdog and block job events. They use the same registration procedure as lifecycle events. */
import { enumeration, int32, struct, text, type Value } from "./codec.ts";
import { domainLifecycle } from "./domain.ts";
import { domainHandle as domain } from "./handle.ts";

/** libvirt's `VIR_DOMAIN_EVENT_ID_REBOOT`. */
export const eventReboot = 1;
/** libvirt's `VIR_DOMAIN_EVENT_ID_WATCHDOG`. */
export const eventWatchdog = 3;

/** libvirt's `VIR_DOMAIN_EVENT_ID_BLOCK_JOB_2`. */
export const eventBlockJob = 16;

const watchdogActions = ["none", "pause", "reset", "poweroff", "shutdown", "debug", "inject-nmi"] as const;

export type WatchdogAction = (typeof watchdogActions)[number] | "unknown";

export const domainReboot = { ...domainLifecycle, number: 319, message: struct({ callbackId: int32, domain }) };

export const domainWatchdog = {
  ...domainLifecycle,
  number: 321,
  message: struct({ callbackId: int32, domain, action: enumeration<WatchdogAction>(watchdogActions, "unknown") }),
};

export const domainBlockJob = {
  ...domainLifecycle,
  number: 339,
  message: struct({
    callbackId: int32,
    domain,
    target: text,
    type: enumeration(["unknown", "pull", "copy", "commit", "active-commit", "backup"], "unknown"),
    status: enumeration(["completed", "failed", "canceled", "ready", "unknown"], "unknown"),
  }),
};

export type BlockJobEvent = Value<typeof domainBlockJob.message>;
