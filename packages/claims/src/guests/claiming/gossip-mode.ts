/**
 * Gossip mode: a guest always runs if a matching host is alive, without voting. A host that knows of no copy and is
 * chosen by the plan advertises a claim, waits for competing claims, and starts the guest. During a partition each side
 * may run a copy, which status reports. Afterwards every host sorts the known copies in the same order, and all but the
 * first are stopped once it has confirmed its report (`confirmations.ts`).
 */

import type { Now } from "../../base/time.ts";
import type { HostId, PromisedGuest } from "../../base/types.ts";
import { claimEpoch } from "../../claimant/claim-epoch.ts";
import type { GuestAdvert } from "../../formats/messages.ts";
import { guestKey } from "../../formats/messages.ts";
import type { OwnedClaim } from "../../formats/registers.ts";
import { namedRun } from "../../formats/run-id.ts";
import { force } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, deadManAlive, memoryLeftKib } from "../context.ts";
import { proposeRelease } from "../leaving/stopping.ts";
import { holdReason } from "../orders/held-guests.ts";
import { evaluateOwned, isEntitled } from "../running/owned.ts";
import { delayProposal, endClaimRequest } from "../state/candidacy.ts";
import { free, ownedClaim } from "../state/claim.ts";
import { endCondition } from "../state/conditions.ts";
import { forgetKnownClaim, learnClaim, restartClaimWait } from "../state/known-claim.ts";
import { setPhase } from "../state/phase.ts";
import { noteVacant } from "../state/vacancy.ts";
import { type GuestState, isActive, isUnknown } from "../state.ts";
import { avoidsUntilMs, claimObstacle } from "./candidates.ts";
import { askRivals, hasConfirmed, runsOlderRelease } from "./confirmations.ts";
import { freshMs, isFresh } from "./copies.ts";
import { isOwnTurn, noteOccupied } from "./planning.ts";
import { ownObstacle } from "./readiness.ts";
import { advertisedCopy, type Copy, compareCopies, survivor } from "./survivor-order.ts";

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
  const own = ownCopy(context, g, promise);
  const isMereClaim = !isActive(g) && !isUnknown(g);
  const outlived = isMereClaim ? outlivedClaim(context, g) : undefined;
  const rivals = others.filter(
    (copy) =>
      compareCopies(g.guest, promise.keep, copy, own) < 0 ||
      (isMereClaim && context.rules.claimYieldsTo(outlived !== undefined || Number.isFinite(copy.startedAtMs))),
  );
  if (rivals.length === 0) endCondition(g, "outrankedSinceMs");
  const winner = survivor(g.guest, promise.keep, confirmedRivals(context, g, rivals, now));
  if (winner !== undefined) {
    yieldTo(context, g, winner.host, now);
    return;
  }
  if (isSuperseded(context, g)) {
    yieldTo(context, g, g.known?.owner ?? "", now);
    return;
  }
  if (rivals[0] !== undefined && awaitsAnswer(context, g, promise, now)) {
    setPhase(g, "claiming", `waiting for ${rivals[0].host} to confirm its copy`);
    context.wakeGuest(g, now.bootMs + pollMs);
    return;
  }
  const resumeMs = earliestResumeMs(context, g, promise, now);
  if (now.bootMs < resumeMs) {
    setPhase(g, "claiming", "paused until the other hosts have reported whether they ran it meanwhile");
    context.wakeGuest(g, resumeMs);
    return;
  }
  if (g.claim.is === "adopting" && now.bootMs < g.claim.untilMs) {
    context.wakeGuest(g, g.claim.untilMs);
    return;
  }
  if (g.claim.is !== "owned" || (others.length === 0 && hasOutlastedRival(g))) claim(context, g, now);
  else if (outlived !== undefined && now.bootMs >= g.nextTryMs && isEntitled(context, promise, now)) {
    setClaim(context, g, { is: "owned", claim: { ...outlived, inc: context.holder.identity.inc } });
    delayProposal(g, now.bootMs + bidMs);
  }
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
  const excluded = best === undefined ? holdReason(context, g) : `runs on ${best.host}`;
  const unready = excluded === undefined ? ownObstacle(context, g) : undefined;
  const away = excluded ?? unready;
  context.wakeGuest(g, now.bootMs + pollMs);
  const obstacle = claimObstacle(context, g, promise, now);
  // A hypervisor that is down may return in a moment, so the wait before a claim does not begin again.
  if (away !== undefined || (obstacle !== undefined && obstacle !== "hypervisor")) {
    restartClaimWait(g, now);
    noteOccupied(context, g, now);
    setPhase(
      g,
      "idle",
      away ?? "not eligible to run on this host",
      unready === undefined ? undefined : "START_OBSTACLE",
    );
    return;
  }
  if (!here.hypervisorUp || !deadManAlive(here, now) || avoidsUntilMs(g) > now.bootMs) return;
  if (context.rules.sparesPausedCopy(mayBePausedElsewhere(context, g, promise, now))) {
    setPhase(g, "idle", "its last owner may still have a paused copy");
    return;
  }
  if (lacksOnlyConnection(context, g, promise, now)) {
    setPhase(g, "idle", "another host may still run it: only the connection between the hosts has failed");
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
 * Whether the host of a running copy is silent only because it or this host keeps a lease without connections. Nothing would pause
 * either copy. A guest that may run on an isolated host does not wait for this host's connections.
 */
function lacksOnlyConnection(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const isCutOff = promise.onIsolated.kind !== "run" && context.holder.dependsOnExtensions(now);
  for (const [host, { state }] of context.gossip.store.guest(g.guest))
    if (host !== context.self && state === "running" && (isCutOff || context.keepsLease(host, now))) return true;
  return false;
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

/** Returns the outranking copies that this one must yield to now. */
function confirmedRivals(
  context: ControllerContext,
  g: GuestState,
  rivals: readonly Copy[],
  now: Now,
): readonly Copy[] {
  if (rivals.length === 0 || !context.here.observedOnce) return [];
  const state = g.observed?.state;
  const hasMemory = state === "running" || (state === "paused" && g.hasRun && g.claim.is === "owned");
  if (!hasMemory) return rivals;
  const askedMs = askRivals(context, g, rivals, now);
  return rivals.filter(({ host }) =>
    runsOlderRelease(context, host)
      ? state === "paused" || seemsCurrent(context, g, host, askedMs, now)
      : context.rules.yieldsToReport(hasConfirmed(context, g, host)),
  );
}

/**
 * Whether the next step must wait while a report is unconfirmed. A claim would raise this copy's epoch and could make
 * it win, and a paused copy is stale if the report is true.
 */
function awaitsAnswer(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  if (g.claim.is !== "owned") return true;
  return g.observed?.state === "paused" && promise.wanted === "running" && isEntitled(context, promise, now);
}

/**
 * Judges the report of an older release, which confirms nothing, by arrival times. A dead host's last advert looks new
 * when a peer relays it, so a second contact is required, which must also be newer than this host's claim. A returning
 * host is reachable before its adverts are current, so it gets time to update them.
 */
function seemsCurrent(context: ControllerContext, g: GuestState, host: HostId, askedMs: number, now: Now): boolean {
  const { gossip, startupBarrier, self } = context;
  const claimedMs = g.known?.owner === self ? g.knownSinceMs : 0;
  if ((gossip.lastSeenMs(host) ?? 0) <= Math.max(startupBarrier.firstSeenMs(host), claimedMs)) return false;
  const isRecent = now.bootMs - (gossip.arrivedMs(host, guestKey(g.guest)) ?? 0) < updateMs;
  if (isRecent || now.bootMs >= askedMs + updateMs) return true;
  context.wakeGuest(g, askedMs + updateMs);
  return false;
}

/** If another host has run the guest since this copy was paused, its memory is stale and must not be resumed. */
function isSuperseded(context: ControllerContext, g: GuestState): boolean {
  const owned = ownedClaim(g);
  if (owned === undefined || g.observed?.state !== "paused" || !g.hasRun || g.known === undefined) return false;
  return g.known.epoch > owned.epoch && g.known.owner !== context.self;
}

/** {@link isSuperseded} needs the adverts that a host has missed while it had no lease. */
function earliestResumeMs(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): number {
  const wasPaused = g.observed?.state === "paused" && g.hasRun && promise.onIsolated.kind !== "run";
  if (!wasPaused || !context.holder.isLeased(now)) return 0;
  return context.startupBarrier.lastLeaseMs + context.rules.resumeAwaitsAdvertsMs(updateMs);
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
  let epoch = Math.max(g.known?.epoch ?? 0, registered ?? 0, g.promise?.epochFloor ?? 0);
  for (const advert of context.gossip.store.guest(g.guest).values()) epoch = Math.max(epoch, advert.epoch);
  const value: OwnedClaim = {
    inc,
    epoch: claimEpoch(context, epoch),
    run: namedRun(context.claimant.newRunName()),
    by: "gossip",
    ...(registered !== undefined && { registered }),
  };
  setClaim(context, g, { is: "owned", claim: value });
  learnClaim(g, { ...value, owner: context.self }, now);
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

function otherCopies(context: ControllerContext, g: GuestState, now: Now): readonly Copy[] {
  const copies: Copy[] = [];
  for (const [host, advert] of context.gossip.store.guest(g.guest)) {
    if (host === context.self || !isFresh(context, host, now) || isOutdatedClaim(context, host, advert)) continue;
    const copy = advertisedCopy(host, advert);
    if (copy !== undefined) copies.push(copy);
  }
  return copies;
}

/** A claim of an earlier incarnation without a running copy: its host no longer owns the guest. */
function isOutdatedClaim({ gossip, rules }: ControllerContext, host: HostId, advert: GuestAdvert): boolean {
  return advert.state !== "running" && rules.isOutlived(advert, gossip.store.hosts.get(host)?.inc ?? 0);
}

/** The other hosts ignore such a claim, so it yields to theirs, and must be advertised again before the guest starts. */
function outlivedClaim({ holder, rules, self }: ControllerContext, g: GuestState): OwnedClaim | undefined {
  const owned = ownedClaim(g);
  return owned && rules.isOutlived({ owner: self, inc: owned.inc }, holder.identity.inc) ? owned : undefined;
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
