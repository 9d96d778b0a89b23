/**
 * Every host computes the same plan independently, and immediately claims its own part of it.
 *
 * Evaluations record which guests need a host, and those guests are then planned together. A plan stays valid for
 * longer than gossip and a claim take, and for as long as its guests keep being claimed. Guests that are still
 * unclaimed after that are planned again, excluding any host that claimed none.
 */

import type { Now } from "../../base/time.ts";
import type { HostId, PromisedGuest } from "../../base/types.ts";
import { decodeHostAdvert } from "../../formats/host-adverts.ts";
import type { HostAdvert } from "../../formats/messages.ts";
import { type Placement, plan } from "../../placement/plan.ts";
import { shutdownMsOf } from "../actions.ts";
import { type ControllerContext, memoryLeftKib, memoryUnusedKib } from "../context.ts";
import { isClosed, noteTakenElsewhere } from "../leaving/drain-terms.ts";
import { requestRelease } from "../state/departure.ts";
import { type Reason, setPhase } from "../state/phase.ts";
import {
  assignPlan,
  batchWindowMs,
  discardPlan,
  excludeHost,
  fillVacancy,
  type Vacancy,
  validUntilMs,
} from "../state/vacancy.ts";
import type { GuestState } from "../state.ts";
import { avoidsUntilMs } from "./candidates.ts";
import { isFresh } from "./copies.ts";
import { awaitsOthers } from "./fresh.ts";
import {
  buildPlacementSnapshot,
  currentLocation,
  type GuestLocation,
  withoutPendingClaims,
} from "./placement-input.ts";
import { excludes, obstacleOn } from "./readiness.ts";

/** A plan's validity grows with its guests: many claims take a while, and competing claims only slow them down. */
const planValidMs = 1_000;
const planValidEachMs = 30;
const planValidMaxMs = 30_000;
/** A host that did not claim its planned guest is excluded for this long. */
const excludedMs = 60_000;
const unplacedRetryMs = 2_000;
const freshPollMs = 100;

export function noteOccupied(context: ControllerContext, g: GuestState, now: Now): void {
  noteTakenElsewhere(context, g);
  fillVacancy(g, context.here.plans, now);
}

/** If false, also sets the guest's phase and schedules its next evaluation. */
export function isOwnTurn(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  vacancy: Vacancy,
  now: Now,
): boolean {
  const { self, here, rules } = context;
  const { planned } = vacancy;
  // No plan assigns a guest to a drained or cordoned host, which gets here only for a guest that it would take back.
  const isOwn = planned?.host === self || (isClosed(here) && planned?.host === null);
  if (isOwn && rules.fitsOwnBooks(memoryLeftKib(here), promise.memoryKib)) return true;
  const untilMs = validUntilMs(here.plans, vacancy);
  if (planned !== undefined && (now.bootMs < untilMs || !rules.plansAgain())) {
    if (planned.host === self) displaceGuests(context, g, planned);
    setPhase(g, "idle", ...waitReason(self, planned));
    // The plan ends earlier if the voters become fast again.
    const checkMs = Math.min(untilMs, Math.max(untilMs - here.plans.claimMs, now.bootMs + planValidMs));
    context.wakeGuest(g, planned.host === self || untilMs <= now.bootMs ? now.bootMs + 250 : checkMs);
    return false;
  }
  // A host that claimed other guests merely had a different plan. Excluding it would make each host exclude a different
  // one, and the plans would never agree again.
  if (typeof planned?.host === "string" && planned.host !== self && planned.progress?.takers.has(planned.host) !== true)
    excludeHost(vacancy, planned.host, now.bootMs + excludedMs);
  discardPlan(vacancy);
  setPhase(g, "idle", "no host runs it; waiting briefly for the other hosts");
  if (!vacancy.isFresh) here.plans.isUrgent = true;
  else if (!here.plans.fresh.has(promise.placementKey)) {
    here.plans.fresh.add(promise.placementKey);
    here.plans.nextMs = now.bootMs;
  }
  return false;
}

function waitReason(self: HostId, { host, why, lacksMemory, stops }: Placement): Reason {
  if (lacksMemory === true || (host === self && stops === undefined)) return ["not enough memory here", "MEMORY_SHORT"];
  if (host === null) return [why];
  return [host === self ? `assigned to this host, ${why}` : `no host runs it; placement assigns it to ${host}: ${why}`];
}

function displaceGuests(
  { all, outbox, touch }: ControllerContext,
  { guest }: GuestState,
  { stops = [] }: Placement,
): void {
  for (const other of stops.flatMap((name) => all.get(name) ?? [])) {
    if (other.claim.is !== "owned" || other.release !== undefined) continue;
    const why = `its priority is 0, and ${guest} needs its memory`;
    requestRelease(other, { to: undefined, why });
    outbox.log({
      level: "warning",
      code: "GUEST_DISPLACED",
      guest: other.guest,
      text: `shutting down ${other.guest}: ${why}`,
    });
    touch(other);
  }
}

export function makePlan(context: ControllerContext, now: Now): void {
  const { plans } = context.here;
  if (!plans.isUrgent && now.bootMs < plans.nextMs) return;
  const awaited = new Map<string, boolean>();
  const waits = (key: string) => awaited.get(key) ?? awaited.set(key, awaitsOthers(context, key, now)).get(key);
  const open = [...plans.fresh].filter((key) => !waits(key));
  for (const key of open) plans.fresh.delete(key);
  plans.nextMs = plans.fresh.size > 0 ? now.bootMs + freshPollMs : Number.POSITIVE_INFINITY;
  if (!plans.isUrgent && open.length === 0) return;
  plans.isUrgent = false;
  const batch = [...context.all.values()].filter(({ vacancy, promise }) => {
    if (vacancy === undefined || vacancy.planned !== undefined || promise === undefined) return false;
    const isNear =
      vacancy.dueMs <= now.bootMs + batchWindowMs && (vacancy.takenMs ?? now.bootMs) >= now.bootMs - batchWindowMs;
    return isNear && !(vacancy.isFresh && waits(promise.placementKey));
  });
  planBatch(context, batch, now);
}

function planBatch(context: ControllerContext, batch: readonly GuestState[], now: Now): void {
  const { all, rules, startupBarrier } = context;
  const usualMs = Math.min(planValidMaxMs, planValidMs + planValidEachMs * batch.length);
  const names = new Set(batch.filter((g) => !reserveForOwner(context, g, usualMs, now)).map(({ guest }) => guest));
  const observed = buildPlacementSnapshot(context, now, (g) =>
    names.has(g.guest)
      ? { ...currentLocation(context, g), avoids: avoided(context, g, now) }
      : expectedLocation(context, g, now),
  );
  const snapshot = rules.countsClaimsOnce() ? withoutPendingClaims(context, observed, now) : observed;
  const progress = { tookMs: 0, takers: new Set<HostId>() };
  for (const [guest, placement] of plan(
    snapshot,
    snapshot.guests.filter(({ guest }) => names.has(guest)),
    rules.placement,
  )) {
    const g = all.get(guest);
    if (g?.vacancy === undefined) continue;
    const stoppingMs = Math.max(0, ...(placement.stops ?? []).flatMap((name) => all.get(name) ?? []).map(shutdownMsOf));
    // All guests without a host are planned again at the same time, so that priority decides which gets freed capacity.
    const forMs = placement.host === null ? unplacedRetryMs - (now.bootMs % unplacedRetryMs) : usualMs + stoppingMs;
    const settledMs = g.vacancy.isFresh ? (startupBarrier.readyMs(placement.host ?? "") ?? 0) : 0;
    assignPlan(g.vacancy, {
      ...placement,
      sinceMs: Math.max(now.bootMs, settledMs),
      forMs,
      ...(placement.host !== null && { progress }),
    });
    context.touch(g);
  }
}

/** An owner that has begun a new incarnation may still need to get its lease or read its policy. */
function reserveForOwner(context: ControllerContext, g: GuestState, usualMs: number, now: Now): boolean {
  const { vacancy, known, promise } = g;
  const host = known?.owner ?? "";
  const advert = context.gossip.store.hosts.get(host);
  if (vacancy === undefined || advert === undefined || advert.inc <= (known?.inc ?? 0) || vacancy.excluded.has(host))
    return false;
  const { policy, isDraining } = decodeHostAdvert(advert);
  if (isDraining || !isFresh(context, host, now) || !mayMatch(advert, promise)) return false;
  const startupMs = advert.leased && policy !== "" ? 0 : context.rules.grantMs(context.membership.config.profile);
  assignPlan(vacancy, { host, why: "it last ran on that host", sinceMs: now.bootMs, forMs: usualMs + startupMs });
  context.touch(g);
  return true;
}

/** A host that has not read its policy yet may match any class. */
function mayMatch(advert: HostAdvert, promise: PromisedGuest | undefined): boolean {
  const { matches, policy } = decodeHostAdvert(advert);
  return policy === "" || matches.has(promise?.placementKey ?? "");
}

function avoided(context: ControllerContext, g: GuestState, now: Now): readonly HostId[] {
  const hosts = [...(g.vacancy?.excluded ?? [])].filter(([, untilMs]) => untilMs > now.bootMs).map(([host]) => host);
  if (g.promise?.eligible !== true || avoidsUntilMs(g) > now.bootMs) hosts.push(context.self);
  // In gossip mode there may be no voters to report hosts as late, so avoid hosts without fresh adverts.
  if (g.promise?.mode === "gossip")
    hosts.push(...[...context.gossip.store.hosts.keys()].filter((host) => !isFresh(context, host, now)));
  return hosts;
}

/** For a guest that needs no plan: one requested by an operator, handed to this host, or previously its own. */
export function fitsWithoutPlan(context: ControllerContext, g: GuestState, { memoryKib }: PromisedGuest): boolean {
  // A guest that ran here may return even if memory is overcommitted, because it was before too.
  const leftKib = g.known?.owner === context.self ? memoryUnusedKib(context.here) : memoryLeftKib(context.here);
  return g.claimRequested || context.rules.fitsOwnBooks(leftKib, memoryKib);
}

/** Returns where the guest will be once planned and running moves have completed. */
export function expectedLocation(context: ControllerContext, g: GuestState, now: Now): GuestLocation {
  const current = currentLocation(context, g);
  const destination =
    g.plannedDestination !== undefined && g.plannedDestination.untilMs > now.bootMs
      ? g.plannedDestination.host
      : undefined;
  const handedTo = g.vacancy === undefined && g.known?.owner === null ? g.known.next : undefined;
  const host = g.action?.kind === "move" ? g.action.to : (g.vacancy?.planned?.host ?? destination ?? handedTo);
  const location = host === undefined || host === current.host ? current : { host, isExpected: true };
  return location.host !== null && isStuckOn(context, g, location.host) ? { host: null } : location;
}

/**
 * Whether the guest is off and left to a host that cannot start it: its last owner, or the one named in its release.
 * That may last indefinitely, so its memory is not set aside there.
 */
function isStuckOn(context: ControllerContext, g: GuestState, host: HostId): boolean {
  const { self, gossip, holder, rules } = context;
  const { known, promise } = g;
  if (known === undefined || promise === undefined || g.counted.load > 0) return false;
  const advert = gossip.store.hosts.get(host);
  const presentInc = host === self ? holder.identity.inc : (advert?.inc ?? 0);
  const isLastOwner = known.owner === host && known.run.pin === undefined && rules.isOutlived(known, presentInc);
  if (!isLastOwner && !(host === self && known.next === self)) return false;
  if (excludes(obstacleOn(context, host, g.guest)) || (advert !== undefined && !mayMatch(advert, promise))) return true;
  return host === self && g.vacancy === undefined && !fitsWithoutPlan(context, g, promise);
}
