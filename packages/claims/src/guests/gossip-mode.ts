/**
 * Gossip mode: a guest always runs if a matching host is alive, without voting. A host that knows of no copy and is
 * chosen by the plan advertises a claim, waits for competing claims, and starts the guest. During a partition each side
 * may run a copy, which status reports. Afterwards every host sorts the known copies in the same order, and all but the
 * first are stopped.
 */

import { holdReason } from "../hold/held-guests.ts";
import type { GuestAdvert } from "../messages.ts";
import type { OwnedClaim } from "../records.ts";
import type { Now } from "../time.ts";
import type { HostId, PromisedGuest } from "../types.ts";
import { force } from "./actions.ts";
import { avoidsUntilMs } from "./candidates.ts";
import { setClaim } from "./claim-change.ts";
import { type ControllerContext, deadManAlive, memoryLeftKib } from "./context.ts";
import { freshMs, isFresh } from "./copies.ts";
import { cordonBlocksClaim, drainBlocksClaim } from "./drain-terms.ts";
import { evaluateOwned, isEntitled } from "./owned.ts";
import { isOwnTurn, noteOccupied } from "./planning.ts";
import { ownObstacle } from "./readiness.ts";
import { delayProposal, endClaimRequest } from "./state/candidacy.ts";
import { free, ownedClaim } from "./state/claim.ts";
import { endCondition, noteCondition } from "./state/conditions.ts";
import { forgetKnownClaim, learnClaim, restartClaimWait } from "./state/known-claim.ts";
import { setPhase } from "./state/phase.ts";
import { noteVacant } from "./state/vacancy.ts";
import { type GuestState, guestKey, isActive, isUnknown } from "./state.ts";
import { proposeRelease } from "./stopping.ts";
import { type Copy, survivor } from "./survivor-order.ts";

/** How long a claim is advertised before the guest starts, so that a competing claim can arrive. */
const bidMs = 500;
const pollMs = 1_000;
/** Time from the first contact with a returning host until its adverts have been exchanged. */
const updateMs = 1_500;

export function evaluateGossipMode(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (g.claim.is === "released") {
    proposeRelease(context, g, now);
    // If the release must also reach the voters, the guest does not wait for them.
    if (g.claim.is !== "released") return;
  }
  const others = otherCopies(context, g, now);
  if (g.claim.is !== "owned" && !isActive(g)) {
    evaluateAbsence(context, g, promise, others, now);
    return;
  }
  const mayRun = g.observed?.state === "running" || !context.here.observedOnce;
  const rivals = mayRun ? others.filter(({ host }) => isAlive(context, g, host)) : others;
  const winner = survivor(g.guest, promise.keep, [...rivals, ownCopy(context, g, promise)]);
  if (winner !== undefined && winner.host !== context.self) {
    if (!awaitsUpdate(context, g, winner.host, now)) yieldTo(context, g, winner.host, now);
    return;
  }
  endCondition(g, "outrankedSinceMs");
  if (isSuperseded(context, g)) {
    yieldTo(context, g, g.known?.owner ?? "", now);
    return;
  }
  if (g.claim.is === "adopting" && now.bootMs < g.claim.untilMs) {
    context.wakeGuest(g, g.claim.untilMs);
    return;
  }
  if (g.claim.is !== "owned" || (others.length === 0 && hasOutlastedRival(g))) claim(context, g, now);
  context.wakeGuest(g, now.bootMs + pollMs);
  if (!isActive(g) && now.bootMs < g.nextTryMs) {
    setPhase(g, "claiming", "claimed by gossip; waiting for competing claims");
    context.wakeGuest(g, g.nextTryMs);
    return;
  }
  evaluateOwned(context, g, promise, now);
}

function evaluateAbsence(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  others: readonly Copy[],
  now: Now,
): void {
  const { here } = context;
  const best = survivor(g.guest, promise.keep, others);
  const away = best === undefined ? (holdReason(context, g) ?? ownObstacle(context, g)) : `runs on ${best.host}`;
  context.wakeGuest(g, now.bootMs + pollMs);
  if (
    away !== undefined ||
    promise.wanted === "down" ||
    !promise.eligible ||
    drainBlocksClaim(context, g.guest, now) ||
    cordonBlocksClaim(context, g) ||
    !here.hypervisor
  ) {
    restartClaimWait(g, now);
    noteOccupied(context, g, now);
    setPhase(g, "idle", away ?? "not eligible to run on this host");
    return;
  }
  if (!here.hypervisorUp || !deadManAlive(here, now) || avoidsUntilMs(g) > now.bootMs) return;
  if (context.rules.sparesPausedCopy(mayBePausedElsewhere(context, g, promise, now))) {
    setPhase(g, "idle", "its last owner may still have a paused copy");
    return;
  }
  const next = g.known?.owner === null ? g.known.next : undefined;
  const advertsCompleteMs = context.startupBarrier.allSeenMs(context.rules.listensAtStartMs(freshMs(context))) + pollMs;
  const dueMs = Math.max(g.knownSinceMs, advertsCompleteMs) + (next === undefined ? 0 : 5_000);
  const isDestination = next === context.self && memoryLeftKib(here) >= promise.memoryKib;
  if (!isDestination && dueMs > now.bootMs) {
    context.wakeGuest(g, dueMs);
    return;
  }
  if (!isDestination && !g.claimRequested && !isOwnTurn(context, g, promise, noteVacant(g, dueMs), now)) return;
  claim(context, g, now);
  delayProposal(g, now.bootMs + bidMs);
  setPhase(g, "claiming", "no reachable host runs it; claimed by gossip");
  context.wakeGuest(g, g.nextTryMs);
}

/**
 * Whether an outage may merely have paused the guest on its owner. Without a lease this host could not start the guest,
 * and the owner may have lost its lease in the same outage. A claim would make the owner destroy its paused copy, so
 * none is made until it has had time to report.
 */
function mayBePausedElsewhere(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const owner = g.known?.owner;
  if (typeof owner !== "string" || owner === context.self || promise.onIsolated.kind === "run") return false;
  return !isEntitled(context, promise, now) || now.bootMs < context.startupBarrier.lastLeaseMs + updateMs;
}

/** A returning host is reachable before its adverts are current, and the copy that it advertised may be long gone. */
function awaitsUpdate(context: ControllerContext, g: GuestState, host: HostId, now: Now): boolean {
  const isRecent = now.bootMs - (context.gossip.arrivedMs(host, guestKey(g.guest)) ?? 0) < updateMs;
  if (g.observed?.state !== "running" || isRecent) return false;
  const untilMs = noteCondition(g, "outrankedSinceMs", now) + updateMs;
  if (now.bootMs >= untilMs) return false;
  context.wakeGuest(g, untilMs);
  return true;
}

/** If another host has run the guest since this copy was paused, its memory is stale and must not be resumed. */
function isSuperseded(context: ControllerContext, g: GuestState): boolean {
  const owned = ownedClaim(g);
  if (owned === undefined || g.observed?.state !== "paused" || !g.hasRun || g.known === undefined) return false;
  return g.known.epoch > owned.epoch && g.known.owner !== context.self;
}

/**
 * Whether this copy still runs after a later claim has disappeared. With the older epoch, {@link isSuperseded} would be
 * true at its next pause.
 */
function hasOutlastedRival(g: GuestState): boolean {
  return g.observed?.state === "running" && (g.known?.epoch ?? 0) > (ownedClaim(g)?.epoch ?? 0);
}

/** Claims by advertising. The claim is persisted, so that a restarted agent recognizes its own copy. */
function claim(context: ControllerContext, g: GuestState, now: Now): void {
  const { inc } = context.holder.identity;
  const registered = g.claim.is === "released" ? g.claim.claim.registered : ownedClaim(g)?.registered;
  // Exceed the registered epoch, or this claim would be mistaken for the voters' claim when quorum mode returns.
  let epoch = Math.max(g.known?.epoch ?? 0, registered ?? 0);
  for (const advert of context.gossip.store.guest(g.guest).values()) epoch = Math.max(epoch, advert.epoch);
  const value: OwnedClaim = {
    inc,
    epoch: context.rules.nextEpoch(epoch),
    runId: context.claimant.newRunId(),
    by: "gossip",
    ...(registered !== undefined && { registered }),
  };
  setClaim(context, g, { is: "owned", claim: value });
  learnClaim(g, { owner: context.self, inc, epoch: value.epoch, runId: value.runId }, now);
  endClaimRequest(g);
}

function yieldTo(context: ControllerContext, g: GuestState, host: string, now: Now): void {
  setPhase(g, "losing", `duplicate guest: the copy on ${host} is kept`);
  if (g.claim.is === "adopting") setClaim(context, g, free);
  if (g.observed?.state === "running") {
    force(context, g, "suspend", `duplicate guest: the copy on ${host} is kept`, now);
    return;
  }
  if (isActive(g)) {
    force(context, g, "destroy", `duplicate guest: the copy on ${host} is kept`, now);
    return;
  }
  if (g.action !== undefined) return;
  const owned = ownedClaim(g);
  const { inc, epoch, registered } = owned ?? {};
  const needsNoRelease = inc === undefined || epoch === undefined || registered === undefined;
  setClaim(context, g, needsNoRelease ? free : { is: "released", claim: { inc, epoch, registered } });
  forgetKnownClaim(g);
  restartClaimWait(g, now);
}

/** A copy that is only claimed or is paused counts as not started, so a running copy never yields to it. */
function otherCopies(context: ControllerContext, g: GuestState, now: Now): readonly Copy[] {
  const copies: Copy[] = [];
  for (const [host, advert] of context.gossip.store.guest(g.guest)) {
    if (host === context.self || (advert.owner !== host && advert.state !== "running")) continue;
    if (!isFresh(context, host, now) || isOutdatedClaim(context, host, advert)) continue;
    const startedAtMs = advert.state === "running" ? advert.startedAtMs : Number.POSITIVE_INFINITY;
    copies.push({ host, holdsClaim: false, classMatch: advert.classMatch, startedAtMs, epoch: advert.epoch });
  }
  return copies;
}

/**
 * Whether a host has shown that it is alive. To a newly started agent, a dead host's last advert looks new when a peer
 * relays it, so a second contact is required. That contact must also be newer than this host's claim, which may have
 * been a failover from that host.
 */
function isAlive({ gossip, startupBarrier, self }: ControllerContext, g: GuestState, host: HostId): boolean {
  const claimedMs = g.known?.owner === self ? g.knownSinceMs : 0;
  return (gossip.lastSeenMs(host) ?? 0) > Math.max(startupBarrier.firstSeenMs(host), claimedMs);
}

/** A claim of an earlier incarnation without a running copy: its host no longer owns the guest. */
function isOutdatedClaim({ gossip, rules }: ControllerContext, host: HostId, advert: GuestAdvert): boolean {
  return advert.state !== "running" && rules.isOutlived(advert, gossip.store.hosts.get(host)?.inc ?? 0);
}

function ownCopy(context: ControllerContext, g: GuestState, promise: PromisedGuest): Copy {
  const running = g.observed?.state === "running" && !isUnknown(g);
  return {
    host: context.self,
    holdsClaim: false,
    classMatch: promise.classMatch,
    startedAtMs: running ? (g.observed?.startedAtMs ?? Number.POSITIVE_INFINITY) : Number.POSITIVE_INFINITY,
    epoch: ownedClaim(g)?.epoch ?? 0,
  };
}
