/** Builds the dead-man's file, which lists the guests that must stop when the lease expires (protocol, step 4). */

import type { DeadManFeed, DeadManTimes, FeedGuest } from "../../base/ready.ts";
import type { Deadline, Now } from "../../base/time.ts";
import type { ControllerContext } from "../context.ts";
import { isSurrendering } from "../leaving/lost-store.ts";
import { ownedClaim } from "../state/claim.ts";
import { effectivePromise, type GuestState, isActive } from "../state.ts";
import { isFrozen } from "./frozen.ts";
import { needsNoLease } from "./pinning.ts";

/** A deadline that has passed on both clocks, written while there is no lease. */
const passedDeadline: Deadline = { bootMs: 0, monoMs: 0 };

/**
 * Builds the content of the dead-man's file. Until policy and the first list of domains have arrived, the guests of the
 * previous agent run in this boot (`earlier`) are kept and only the deadline moves, because an agent restart must not
 * drop a guest from the list.
 */
export function buildFeed(
  context: ControllerContext,
  bootId: string,
  earlier: DeadManFeed | undefined,
  now: Now,
): DeadManFeed | undefined {
  const { here, holder } = context;
  const deadline = holder.validUntil ?? passedDeadline;
  here.leaseEndMs = holder.validUntil?.bootMs ?? Math.min(here.leaseEndMs, now.bootMs);
  const times = { ...deadManTimes(context), ...(deadline === passedDeadline && { endedMs: here.leaseEndMs }) };
  const { inc } = context.holder.identity;
  const fence = holder.isFenced && here.holdsWrites && { isFenced: true as const };
  if (!context.here.policySeen || !context.here.observedOnce) {
    // Without a file, the dead-man stops the guests that the store owns, and kills the tools of every job. A host that
    // has never had a policy has no such guests, and its first job may be the one that writes the policy.
    const isNew = context.here.hasNoHistory && context.here.observedOnce && deadline !== passedDeadline;
    if (earlier === undefined) return isNew ? { bootId, inc, deadline, ...times, guests: [] } : undefined;
    // Once fenced, drop `owned` without awaiting the list of domains: frozen guests can block the hypervisor forever.
    const guests = context.holder.isFenced ? earlier.guests.map(({ owned: _, ...guest }) => guest) : earlier.guests;
    return { bootId, inc, ...fence, deadline, ...times, guests };
  }
  const guests: FeedGuest[] = [];
  for (const g of context.all.values()) {
    if (!isProtected(context, g)) continue;
    guests.push(feedGuest(context, g));
  }
  return { bootId, inc, ...fence, deadline, ...times, guests };
}

function deadManTimes({ rules, holder, membership, here }: ControllerContext): DeadManTimes {
  const before = here.deadManTimes;
  const { profile } = membership.config;
  here.deadManTimes = {
    killMs: rules.deadManMs(before.killMs, profile.killMs, holder.wasGrantedByCurrent),
    stopMs: rules.deadManMs(before.stopMs, profile.stopMs, holder.wasGrantedByCurrent),
    watchdogMs: rules.deadManMs(before.watchdogMs ?? 0, profile.watchdogMs, holder.wasGrantedByCurrent),
    pollMs: rules.deadManMs(before.pollMs, profile.pollMs, holder.wasGrantedByCurrent),
  };
  return here.deadManTimes;
}

/**
 * Whether the dead-man must stop the guest: true for owned and arriving guests, and for promised ones with a local
 * process. Exempt are guests with a chosen pin or `on_isolated: run`, and guests that predate Berth and are being
 * adopted, until their claim is proposed.
 */
export function isProtected(context: ControllerContext, g: GuestState): boolean {
  const { rules } = context;
  if (g.claim.is !== "owned" && g.arrival === undefined && g.observed === undefined) return false;
  if (ownedClaim(g)?.pinState !== undefined)
    return !needsNoLease(context, g) || isSurrendering(g) || isFrozen(context, g);
  const promise = effectivePromise(g);
  if (promise?.onIsolated.kind === "run") return false;
  if (g.claim.is === "owned" || g.arrival !== undefined) return true;
  if (!isActive(g) || (g.claim.is === "adopting" && !rules.protectsAdopted(g.claim.ours))) return false;
  return promise?.mode === "quorum" || (promise === undefined && g.earlierFeedEntry !== undefined);
}

/** Whether the guest may resume with its memory under this incarnation's next lease. */
function isOwned(context: ControllerContext, g: GuestState): boolean {
  const { holder } = context;
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.inc !== holder.identity.inc || claim.staleCopy === true) return false;
  return !(isFrozen(context, g) && (holder.isFenced || g.forced?.kind === "destroy"));
}

function feedGuest(context: ControllerContext, g: GuestState): FeedGuest {
  const { holder } = context;
  const process = g.observed?.process;
  const promise = effectivePromise(g);
  const staysPaused = g.phase === "suspended" && ownedClaim(g)?.inc === holder.identity.inc;
  return {
    guest: g.guest,
    uuid: g.observed?.uuid ?? promise?.uuid ?? "",
    ...(process === undefined ? {} : { process }),
    resumeInFlight: g.resumeInFlight,
    onIsolated: promise?.onIsolated ?? g.earlierFeedEntry?.onIsolated ?? { kind: "pause" },
    ...(staysPaused && { staysPaused }),
    ...(isOwned(context, g) && { owned: true }),
    ...(isSurrendering(g) && { surrender: true }),
  };
}
