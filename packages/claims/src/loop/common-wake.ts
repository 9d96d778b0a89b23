import type { HostEvent } from "../base/events.ts";

/** Look-ahead as a fraction of the renewal interval. @default 0.9: waking up to 10% late causes no double renewal */
const aheadShare = 0.9;

/**
 * Returns the event for the wall-clock instant, once per renewal interval, at which all hosts of a fleet wake up. Work
 * that is nearly due and may run early is done then, so that renewals are sent together. Missing it is harmless.
 */
export function commonWake(renewMs: number): HostEvent {
  return { kind: "wake", aheadMs: renewMs * aheadShare };
}
