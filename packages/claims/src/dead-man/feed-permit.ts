import type { FeedPermit } from "../base/guard.ts";
import type { DeadManFeed } from "../base/ready.ts";

export function permitOf({ deadline, endedMs = 0, stopMs, watchdogMs = 0, guests }: DeadManFeed): FeedPermit {
  const leaseEndMs = Math.max(deadline.bootMs, endedMs);
  return { leaseEndMs, allowedMs: stopMs + watchdogMs, hasGuests: guests.length > 0 };
}
