/** Shuts down a guest that has nowhere to go, in reverse start order. */

import type { ShutdownState } from "../base/shutdown-state.ts";
import type { Now } from "../base/time.ts";
import type { GuestId } from "../base/types.ts";
import { shutdownMsOf } from "../guests/actions.ts";
import type { ControllerContext } from "../guests/context.ts";
import { destinationOf } from "../guests/leaving/destinations.ts";
import { stop } from "../guests/leaving/stopping.ts";
import { isHeld } from "../guests/orders/held-guests.ts";
import { ownedClaim } from "../guests/state/claim.ts";
import { setPhase } from "../guests/state/phase.ts";
import type { GuestState } from "../guests/state.ts";
import { effectivePromise, isActive } from "../guests/state.ts";
import { watchMove } from "../move/departure.ts";
import { isPresent, reachesQuorum } from "./presence.ts";

const pollMs = 250;
/** Allowance for each step besides the guest's own shutdown: gossip, a destroy and the last state record. */
export const stepMs = 10_000;

/** Returns until when (boot time) a drain may try to move the guests of a host that is powering off. */
export function handoverEndMs({ here }: ControllerContext, { sinceMs }: ShutdownState): number {
  return Math.max(sinceMs, here.drainTerms.bootAtMs ?? 0) + stepMs;
}

/** Whether the drain of a host that is powering off can still bring the guest to another host. */
function isHandedOver(context: ControllerContext, g: GuestState, shutdown: ShutdownState, now: Now): boolean {
  if (shutdown.isFleetWide || !context.here.draining || isReserved(context, g)) return false;
  const isOverdue = g.stoppingSinceMs === undefined && now.bootMs >= handoverEndMs(context, shutdown);
  // Voters that have just powered off still count as reachable. A migrated guest would stay paused without them.
  if (isOverdue || !reachesQuorum(context, now) || context.holds.quorumLosses.length > 0) return false;
  return g.action?.kind === "move" || destinationOf(context, g, now) !== undefined;
}

function isReserved(context: ControllerContext, g: GuestState): boolean {
  return isHeld(context, g) || context.holds.holdsHost(context.self);
}

/**
 * Takes the next step during a shutdown. Returns `resume` for a guest that must be resumed first, and undefined for one
 * that the shutdown leaves to the drain.
 */
export function stopInPlace(context: ControllerContext, g: GuestState, now: Now): "stopping" | "resume" | undefined {
  const { shutdown } = context.here;
  if (shutdown === undefined) return undefined;
  context.wakeGuest(g, now.bootMs + (shutdown.stage === "done" ? stepMs : pollMs));
  if (isHandedOver(context, g, shutdown, now)) return undefined;
  if (watchMove(context, g, false, now)) return "stopping";
  if (needsResume(context, g) && now.bootMs < shutdown.deadlineMs) return "resume";
  const why = shutdown.isFleetWide ? "the fleet is shutting down" : "this host is shutting down";
  const awaited = awaitedDependents(context, g, shutdown, now);
  if (context.rules.shutdown.awaitsDependents(awaited.length))
    setPhase(g, "stopping", `${why}; waiting for ${awaited.join(", ")} to stop first (depends_on)`);
  else stop(context, g, { why, next: undefined, keepsClaim: keepsClaim(context, g), byMs: shutdown.deadlineMs }, now);
  return "stopping";
}

/**
 * Whether the guest keeps its claim, and so returns to this host at the next boot. One that needs a disk fence is
 * released instead, because a host that stays without power cannot be fenced, and the guest would stay off with it.
 */
function keepsClaim(context: ControllerContext, g: GuestState): boolean {
  const promise = effectivePromise(g);
  if (ownedClaim(g)?.stoppedItself === true) return false;
  if (isReserved(context, g)) return true;
  // In gossip mode another host may claim the guest meanwhile, and both would start it at their next boot.
  if (promise?.mode === "gossip" && context.here.shutdown?.isFleetWide !== true) return false;
  return promise?.wanted !== "down" && promise?.diskFence === undefined;
}

function needsResume({ rules }: ControllerContext, g: GuestState): boolean {
  const { observed } = g;
  if (observed?.state !== "paused" || observed.cause !== undefined || ownedClaim(g)?.staleCopy === true) return false;
  const isWanted = effectivePromise(g)?.wanted === "running";
  return g.failures === 0 && rules.shutdown.resumesFirst(isWanted && (g.runs.hasExecuted || g.hasRun));
}

function awaitedDependents(context: ControllerContext, g: GuestState, shutdown: ShutdownState, now: Now): GuestId[] {
  const { sinceMs, deadlineMs, levels, dependents, isFleetWide } = shutdown;
  const ownMs = shutdownMsOf(g);
  // A clean shutdown matters more than the order, so a deadline leaves the guest its own time, or half of the total.
  const latestMs = Math.max(deadlineMs - ownMs, (sinceMs + deadlineMs) / 2);
  const untilMs = Math.min(latestMs, sinceMs + (levels - 1) * (ownMs + stepMs));
  if (g.stoppingSinceMs !== undefined || !isActive(g) || now.bootMs >= untilMs) return [];
  const { store } = context.gossip;
  return (dependents.get(g.guest) ?? []).filter((dependent) =>
    [...store.guest(dependent)].some(([host, { state }]) => {
      const isStopping = isFleetWide || host === context.self || store.reportOf(host)?.shutdown === "stopping";
      return state === "running" && isStopping && isPresent(context, host, now);
    }),
  );
}
