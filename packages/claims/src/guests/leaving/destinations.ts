/** Guests that leave for the same reason are planned together, so that they do not all choose the same empty host. */

import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import { canGoLive } from "../../move/departure.ts";
import { advertisedConditions, obstacleTo, readinessConditions } from "../../placement/obstacles.ts";
import { planLeaving } from "../../placement/plan.ts";
import { migratingLive } from "../../placement/snapshot.ts";
import { reachesQuorum } from "../../shutdown/presence.ts";
import { buildPlacementSnapshot, isLate } from "../claiming/placement-input.ts";
import { expectedLocation } from "../claiming/planning.ts";
import { obstacleOn } from "../claiming/readiness.ts";
import type { ControllerContext } from "../context.ts";
import { planDestination } from "../state/departure.ts";
import type { GuestState } from "../state.ts";

/**
 * A destination is kept while it stays healthy and the guest is still leaving, because the operator has been shown it.
 * Each evaluation of the guest renews it for this long.
 */
const destinationValidMs = 12_000;
const noDestinationRetryMs = 500;
const silentMs = 15_000;

/** Returns the planned destination of an owned guest; undefined if no other host can take it. */
export function destinationOf(context: ControllerContext, g: GuestState, now: Now): HostId | undefined {
  if (!isDestinationValid(context, g, now)) planDestinations(context, g, now);
  const host = g.plannedDestination?.host;
  if (host !== undefined) planDestination(g, host, now.bootMs + destinationValidMs);
  return host;
}

function isDestinationValid(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { plannedDestination: planned } = g;
  if (planned === undefined || planned.untilMs <= now.bootMs) return false;
  return planned.host === undefined || canTake(context, g, planned.host, now);
}

export function canTake(context: ControllerContext, g: GuestState, host: HostId, now: Now): boolean {
  const advert = context.gossip.store.hosts.get(host);
  // The host's memory is left out, because the plan that chose the host has counted this guest.
  const conditions = {
    ...advertisedConditions(advert, g.promise?.placementKey ?? ""),
    ...readinessConditions(obstacleOn(context, host, g.guest)),
    unreachable: isSilent(context, host, now) || context.isOnStandby(host, now),
    held: context.holds.holdsHost(host),
    late: advert && isLate(context, host, advert),
  };
  return obstacleTo(canGoLive(g) ? "migrate" : "restart", conditions) === undefined;
}

/**
 * Without a quorum, no voter reports which hosts are late, and a dead host's last advert looks healthy. The first
 * advert that an agent run receives shows nothing, because a peer may have kept it for any time.
 */
function isSilent(context: ControllerContext, host: HostId, now: Now): boolean {
  const isSeenAgain = (context.gossip.lastSeenMs(host) ?? 0) > context.startupBarrier.firstSeenMs(host);
  return host !== context.self && !reachesQuorum(context, now) && !(isSeenAgain && isSeenLately(context, host, now));
}

export function isSeenLately({ gossip }: ControllerContext, host: HostId, now: Now): boolean {
  return now.bootMs - (gossip.lastSeenMs(host) ?? 0) <= silentMs;
}

function planDestinations(context: ControllerContext, first: GuestState, now: Now): void {
  const leaves = (g: GuestState) =>
    g.claim.is === "owned" && g.action?.kind !== "move" && (context.here.draining || g.promise?.eligible === false);
  const leaving = new Set([
    first,
    ...[...context.all.values()].filter((g) => leaves(g) && !isDestinationValid(context, g, now)),
  ]);
  const snapshot = buildPlacementSnapshot(context, now, (g) =>
    leaving.has(g) ? { host: context.self } : expectedLocation(context, g, now),
  );
  const live = new Set([...leaving].filter(canGoLive).map(({ guest }) => guest));
  const placements = planLeaving(
    {
      hosts: snapshot.hosts.map((each) =>
        isSilent(context, each.host, now) ? { ...each, closed: "is unreachable" } : each,
      ),
      guests: snapshot.guests.map((each) => (live.has(each.guest) ? migratingLive(each) : each)),
    },
    [...leaving].map(({ guest }) => guest),
    context.rules.placement,
  );
  for (const g of leaving) {
    const host = placements.get(g.guest)?.host ?? undefined;
    planDestination(g, host, now.bootMs + (host === undefined ? noDestinationRetryMs : destinationValidMs));
  }
}
