/** Whether this host may ask for a guest at all. */

import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { type ControllerContext, deadManAlive } from "./context.ts";
import { isCordonedOff, isDrainedOf } from "./drain-terms.ts";
import { ownObstacle } from "./readiness.ts";
import type { GuestState } from "./state.ts";

/** Whether a guest found running may be claimed where it is, whatever its class: it must not be touched before. */
export function mayAdopt(context: ControllerContext, now: Now): boolean {
  const { here, holder, rules, membership } = context;
  if (!here.hypervisorUp || !deadManAlive(here, now) || here.clearing || here.switchingOff) return false;
  return rules.leaseSuffices(holder.remainingMs(now), membership.config);
}

/** A guest that this host gave up, and that no other host has taken for so long, is tried here again: what kept it from starting may be over. */
const untakenMs = 10_000;

/** Until when (boot-time) this host leaves a guest that it could not start to others. */
export function avoidsUntilMs(g: GuestState): number {
  return g.known?.owner === null ? Math.min(g.avoidUntilMs, g.knownSinceMs + untakenMs) : g.avoidUntilMs;
}

/** Whether this host may claim anything now: hypervisor, dead-man, enough lease, and not sent away. */
export function mayClaim(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const { here } = context;
  if (promise.wanted === "down" || !promise.eligible || isDrainedOf(context, g.guest, now) || !here.hypervisor)
    return false;
  if (isCordonedOff(context, g) || !context.rules.claimsDespite(ownObstacle(context, g))) return false;
  return avoidsUntilMs(g) <= now.bootMs && mayAdopt(context, now);
}
