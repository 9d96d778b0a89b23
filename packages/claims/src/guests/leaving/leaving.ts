import type { Now } from "../../base/time.ts";
import type { GuestId, HostId, PromisedGuest } from "../../base/types.ts";
import { noRun, type Run } from "../../formats/run-id.ts";
import { settleMs } from "../../gossip/startup-barrier.ts";
import { depart, goesLive, refuseMove, watchMove } from "../../move/departure.ts";
import { obstacleOn } from "../claiming/readiness.ts";
import type { ControllerContext } from "../context.ts";
import { isHeld } from "../orders/held-guests.ts";
import { avoidAfterFailure } from "../state/candidacy.ts";
import { ownedClaim } from "../state/claim.ts";
import {
  cancelDeparture,
  cancelStopping,
  explainDrainWait,
  forgetDestination,
  requestRelease,
  withdrawRelease,
} from "../state/departure.ts";
import { noteTriedElsewhere } from "../state/runs.ts";
import { forgetStartFailures } from "../state/start.ts";
import { type GuestState, isActive, whyDown } from "../state.ts";
import { canTake, destinationOf, isSeenLately } from "./destinations.ts";
import { drainLimit } from "./drain-terms.ts";
import { type Leaving, stop } from "./stopping.ts";

const startFailuresMax = 3;
/** The next host does not pass a guest with this note on again. */
const crashing: Run = { ...noRun, note: { kind: "crashing" } };
const avoidMs = 60_000;
const strandedPollMs = 1_000;

/** Takes the next step for a guest that must leave. Returns false if the guest stays, at least for now. */
export function leave(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  explainDrainWait(g, undefined);
  reviewRelease(context, g, now);
  const leaving = reasonToLeave(context, g, promise, now);
  if (watchMove(context, g, leaving?.live === true, now)) return true;
  if (leaving === undefined) {
    cancelDeparture(g);
    return false;
  }
  const isDrained = context.here.draining && leaving.live === true;
  if (leaving.next === undefined && leaving.live === true && awaitsDestination(context, g, now)) {
    if (isDrained) explainDrainWait(g, "the other hosts that may run it are held or unreachable");
    return false;
  }
  if (leaving.next !== undefined && goesLive(g, leaving)) return depart(context, g, leaving.next, leaving.why, now);
  const request = leaving.live === true ? g.departure?.request : undefined;
  if (request !== undefined && (leaving.next === undefined || (!request.boots && isActive(g)))) {
    refuseMove(context, g, leaving.next === undefined ? "no other host can take it" : "it cannot migrate live");
    if (isDrained) context.wakeGuest(g, now.bootMs + strandedPollMs);
    return false;
  }
  if (isDrained) return stopForDrain(context, g, leaving, now);
  const stranded = leaving.live === true ? whyStranded(context, g, leaving.next) : undefined;
  if (stranded === undefined) {
    stop(context, g, leaving, now);
    return true;
  }
  if (request !== undefined) refuseMove(context, g, stranded);
  context.wakeGuest(g, now.bootMs + strandedPollMs);
  return false;
}

/** Shuts down a guest that does not migrate, if the terms allow it. Otherwise it stays, and is restarted if off. */
function stopForDrain(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): boolean {
  const next = validDestination(context, g, leaving.next, now);
  const request = g.departure?.request;
  const limit = drainLimit(context, g.guest);
  const stranded = whyStranded(context, g, next);
  let why: string | undefined;
  if (limit === "down") why = undefined;
  else if (stranded !== undefined || next === undefined) why = stranded ?? "no other host can take it";
  else if (limit === "live" && request?.boots !== true && isActive(g) && g.stoppingSinceMs === undefined)
    why = "it cannot migrate live, and the drain may not restart it";
  // A dead host's relayed adverts look fresh until the voters have replied.
  else if (now.bootMs < context.here.startedMs + settleMs && g.stoppingSinceMs === undefined && request === undefined)
    why = "the agent has just started and is waiting for the status of the other hosts";
  else if (awaitsResume(g)) why = "resuming it first so that it can shut down";
  if (why === undefined) {
    stop(context, g, { ...leaving, next: stranded === undefined ? next : undefined }, now);
    return true;
  }
  explainDrainWait(g, why);
  context.wakeGuest(g, now.bootMs + strandedPollMs);
  // One missed renewal by the destination is no reason to restart the guest here.
  if (g.stoppingSinceMs !== undefined && next === undefined && isDestinationUnavailable(context, g, now, false))
    return true;
  cancelStopping(g);
  if (request !== undefined && !awaitsResume(g)) refuseMove(context, g, why);
  return false;
}

function validDestination(
  context: ControllerContext,
  g: GuestState,
  host: HostId | undefined,
  now: Now,
): HostId | undefined {
  return host !== undefined && canTake(context, g, host, now) ? host : destinationOf(context, g, now);
}

/** Whether the guest was paused for a lost lease. Stopping it in that state would destroy it. */
function awaitsResume(g: GuestState): boolean {
  const { observed, hasRun, promise } = g;
  if (observed?.state !== "paused" || observed.cause !== undefined || !hasRun) return false;
  return promise?.wanted === "running" && ownedClaim(g)?.pausedByHand !== true && ownedClaim(g)?.staleCopy !== true;
}

/** Returns the owned guests that no other host would take, excluding those for which the cause may be temporary. */
export function strandedGuests(context: ControllerContext, now: Now): GuestId[] {
  const isStranded = (g: GuestState) =>
    nextHost(context, g, now) === undefined &&
    !isDestinationUnavailable(context, g, now, true) &&
    whyStranded(context, g, undefined) === undefined;
  return [...context.all.values()]
    .filter((g) => g.claim.is === "owned" && g.promise?.wanted !== "down" && isStranded(g))
    .map(({ guest }) => guest);
}

/**
 * Explains why a running guest would stay off if it were stopped for `next`. Without `next`, returns the obstacle that
 * leaves it without a host.
 */
function whyStranded(context: ControllerContext, g: GuestState, next: HostId | undefined): string | undefined {
  if (!isActive(g) || g.stoppingSinceMs !== undefined) return undefined;
  for (const host of next === undefined ? context.here.obstacles.keys() : [next]) {
    const why = host === context.self ? undefined : obstacleOn(context, host, g.guest)?.why;
    if (!context.rules.stopsDespite(why)) return `${host} cannot start it: ${why}`;
  }
  return undefined;
}

/** An operator's release that would leave the guest off is dropped, unless the operator has accepted that. */
function reviewRelease(context: ControllerContext, g: GuestState, now: Now): void {
  if (g.release?.byDrain === true) {
    const to = validDestination(context, g, g.release.to, now);
    if (to !== undefined) requestRelease(g, { ...g.release, to });
    else {
      withdrawRelease(g);
      // That destination was planned for a restart, and the drain may still migrate the guest.
      forgetDestination(g);
      const text = `${g.guest} stays here: no other host can start it`;
      context.outbox.log({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text });
    }
  }
  const { release } = g;
  if (release === undefined || release.why !== undefined || context.here.obstacles.size === 0) return;
  const stranded = whyStranded(context, g, release.to ?? nextHost(context, g, now));
  if (stranded === undefined) return;
  if (release.mayStrand === true) {
    requestRelease(g, { ...release, to: undefined });
    return;
  }
  withdrawRelease(g);
  const text = `${g.guest} stays here: ${stranded}`;
  context.outbox.log({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text });
}

function nextHost(context: ControllerContext, g: GuestState, now: Now): HostId | undefined {
  return g.action?.kind === "move" ? g.action.to : destinationOf(context, g, now);
}

/** A drain stops no guest just because the other hosts are held or have missed a renewal. */
function awaitsDestination(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.departure?.request !== undefined || g.stoppingSinceMs !== undefined || !isActive(g)) return false;
  context.wakeGuest(g, now.bootMs + 500);
  return isDestinationUnavailable(context, g, now, true);
}

/** Whether a host that may run the guest is late but cannot be fenced yet, or with `orHeld`, is on hold. */
function isDestinationUnavailable(context: ControllerContext, g: GuestState, now: Now, orHeld: boolean): boolean {
  const { self, gossip, holds, holder, membership } = context;
  return [...gossip.store.hosts].some(([host, { inc, matches }]) => {
    const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, inc);
    const isAway = goneMs > now.bootMs && (holds.holdsHost(host) ? orHeld : Number.isFinite(goneMs));
    return host !== self && isAway && matches.includes(g.promise?.placementKey ?? "");
  });
}

/** Returns why the guest should leave, and its destination; undefined if it stays. */
function reasonToLeave(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): Leaving | undefined {
  const destination = () => nextHost(context, g, now);

  if (ownedClaim(g)?.stoppedItself === true) return { why: "it has shut itself down", next: undefined };
  if (isHeld(context, g)) return undefined;
  if (promise.wanted === "down") return { why: whyDown(promise), next: undefined };
  if (g.release !== undefined)
    return { why: "its release was requested", ...g.release, next: g.release.to ?? destination() };
  if (g.promise === undefined)
    return isActive(g) ? undefined : { why: "policy no longer promises it and it is off", next: undefined };
  if (promise.guarded === true && !isActive(g))
    return { why: "policy no longer promises it here and it is off", next: undefined };
  if (context.holds.holdsHost(context.self)) return undefined;
  const request = g.departure?.request;
  if (request !== undefined) return { why: "its move was requested", next: request.to ?? destination(), live: true };
  if (context.here.draining) return { why: "this host is being drained", next: destination(), live: true };
  return betterElsewhere(context, g, promise, destination, now);
}

/** These reasons apply only if another host can take the guest: running on the wrong host beats not running. */
function betterElsewhere(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  destination: () => Leaving["next"],
  now: Now,
): Leaving | undefined {
  const { rules, holder } = context;
  const { short, hasTriedElsewhere, endedManually: isManual } = g.runs;
  const crashes = !isManual && rules.triesAnotherHost(short, hasTriedElsewhere);
  // The last observation may predate a copy that has just been started or migrated here.
  const failed = (crashes || g.startFailures >= startFailuresMax) && !isActive(g) && !g.awaitsObservation;
  // Finding a destination requires a plan, so skip it for a guest that has no reason to leave.
  if (!failed && (promise.eligible || promise.guarded === true)) return undefined;
  const hasBegun = g.stoppingSinceMs !== undefined || g.action?.kind === "move";
  if (!failed && !hasBegun && isActive(g) && holder.hasJustRegained(now)) return undefined;
  // If this host has just been cut off, its pin would keep the stopped guest from starting elsewhere.
  if (!failed && !hasBegun && ownedClaim(g)?.pinState === "withdrawn") return undefined;
  const next = destination();
  if (next === undefined) return undefined;
  // With a long lease, a host can be silent for a minute before it is late, and its classes may have changed too.
  if (!failed && !hasBegun && isActive(g) && !isSeenLately(context, next, now)) {
    context.wakeGuest(g, now.bootMs + strandedPollMs);
    return undefined;
  }
  if (!failed) return { why: "its class is no longer defined here", next, live: true };
  // Avoid the guest for a while, and record the release so that later evaluations complete the handover.
  avoidAfterFailure(g, now.bootMs + avoidMs);
  forgetStartFailures(g);
  if (crashes) noteTriedElsewhere(g.runs);
  const reason = crashes ? { why: "it keeps crashing here", handover: crashing } : { why: "it cannot be started here" };
  requestRelease(g, { to: next, ...reason });
  return { ...reason, next };
}
