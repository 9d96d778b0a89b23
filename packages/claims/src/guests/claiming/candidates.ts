import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { type ControllerContext, deadManAlive } from "../context.ts";
import { cordonBlocksClaim, drainBlocksClaim } from "../leaving/drain-terms.ts";
import type { GuestState } from "../state.ts";
import { ownObstacle } from "./readiness.ts";

/** The guest's class is ignored, because the claim must precede any action on a guest that was found running. */
export function mayAdopt(context: ControllerContext, now: Now): boolean {
  const { here, holder, rules, membership } = context;
  if (!here.hypervisorUp || !deadManAlive(here, now) || here.clearing) return false;
  return rules.leaseSuffices(holder.remainingMs(now), membership.config);
}

/** A released guest that no host has taken for this long is retried here; its start failure may be temporary. */
const untakenMs = 10_000;

/** Returns until when (boot time) this host leaves a guest that it could not start to other hosts. */
export function avoidsUntilMs(g: GuestState): number {
  return g.known?.owner === null ? Math.min(g.avoidUntilMs, g.knownSinceMs + untakenMs) : g.avoidUntilMs;
}

export function mayClaim(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const { here } = context;
  if (promise.wanted === "down" || !promise.eligible || drainBlocksClaim(context, g.guest, now) || !here.hypervisor)
    return false;
  if (here.shutdown !== undefined) return false;
  if (cordonBlocksClaim(context, g) || !context.rules.claimsDespite(ownObstacle(context, g))) return false;
  return avoidsUntilMs(g) <= now.bootMs && mayAdopt(context, now);
}
