import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { type Conditions, type ObstacleTo, obstacleTo, readinessConditions } from "../../placement/obstacles.ts";
import { type ControllerContext, deadManAlive } from "../context.ts";
import { cordonBlocksClaim, drainBlocksClaim } from "../leaving/drain-terms.ts";
import type { GuestState } from "../state.ts";
import { obstacleOn, ownObstacle } from "./readiness.ts";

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
  return (
    claimObstacle(context, g, promise, now) === undefined && avoidsUntilMs(g) <= now.bootMs && mayAdopt(context, now)
  );
}

export function ownConditions({ here, holds, self }: ControllerContext, promise: PromisedGuest): Conditions {
  const { wanted, eligible, guarded, classMatch } = promise;
  return {
    witness: !here.hypervisor,
    down: wanted === "down",
    guarded: !eligible && guarded,
    class: !eligible && !classMatch,
    image: !eligible,
    shutdown: here.shutdown !== undefined,
    draining: here.draining,
    cordoned: here.cordon !== undefined,
    held: holds.holdsHost(self),
    hypervisor: !here.hypervisorUp,
  };
}

export function claimObstacle(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): ObstacleTo<"claim"> | undefined {
  return obstacleTo("claim", {
    ...ownConditions(context, promise),
    draining: drainBlocksClaim(context, g.guest, now),
    cordoned: cordonBlocksClaim(context, g),
    ...(!context.rules.claimsDespite(ownObstacle(context, g)) &&
      readinessConditions(obstacleOn(context, context.self, g.guest))),
  });
}
