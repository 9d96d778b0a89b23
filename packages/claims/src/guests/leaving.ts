/** Why an owned guest should leave this host, and how it goes: live where it can, else shut down and started anew. */

import { isHeld } from "../hold/held-guests.ts";
import { depart, goesLive, refuseMove, watchMove } from "../move/departure.ts";
import { settleMs } from "../placement/startup-barrier.ts";
import type { Now } from "../time.ts";
import type { GuestId, HostId, PromisedGuest } from "../types.ts";
import { ownedClaim } from "./claim.ts";
import type { ControllerContext } from "./context.ts";
import { canTake, destinationOf } from "./destinations.ts";
import { drainLimit } from "./drain-terms.ts";
import { obstacleOn } from "./readiness.ts";
import { crashWord } from "./runs.ts";
import { type GuestState, isActive, whyDown } from "./state.ts";
import { type Leaving, stop } from "./stopping.ts";

/** After this many failed starts another host is given the chance. */
const startFailuresMax = 3;
/** How long a host that could not start a guest stays away from it. */
const avoidMs = 60_000;
/** How often a guest that has to leave looks for a host that is ready. */
const strandedLookMs = 1_000;

/** Does what is due for a guest that leaves. False when it stays, at least for now. */
export function leave(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  g.drainWaits = undefined;
  reviewRelease(context, g, now);
  const leaving = reasonToLeave(context, g, promise, now);
  if (watchMove(context, g, leaving?.live === true, now)) return true;
  if (leaving === undefined) {
    g.stoppingSinceMs = undefined;
    g.departure = undefined;
    if (g.plannedDestination?.host !== undefined) g.plannedDestination = undefined;
    return false;
  }
  const isDrained = context.here.draining && leaving.live === true;
  if (leaving.next === undefined && leaving.live === true && awaitsHeir(context, g, now)) {
    if (isDrained) g.drainWaits = "the other hosts that may run it are held or unreachable";
    return false;
  }
  if (leaving.next !== undefined && goesLive(g, leaving)) return depart(context, g, leaving.next, leaving.why, now);
  const wish = leaving.live === true ? g.departure?.wish : undefined;
  if (wish !== undefined && (leaving.next === undefined || (!wish.boots && isActive(g)))) {
    refuseMove(context, g, leaving.next === undefined ? "no other host can take it" : "it cannot migrate live");
    if (isDrained) context.wakeGuest(g, now.bootMs + strandedLookMs);
    return false;
  }
  if (isDrained) return stopForDrain(context, g, leaving, now);
  const stranded = leaving.live === true ? whyStranded(context, g, leaving.next) : undefined;
  if (stranded === undefined) {
    stop(context, g, leaving, now);
    return true;
  }
  if (wish !== undefined) refuseMove(context, g, stranded);
  context.wakeGuest(g, now.bootMs + strandedLookMs);
  return false;
}

/** Shuts down a guest that does not migrate, if the drain's terms allow it. Otherwise it stays, and is started again if it is off. */
function stopForDrain(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): boolean {
  const next = stillFit(context, g, leaving.next, now);
  const wish = g.departure?.wish;
  const limit = drainLimit(context, g.guest);
  const stranded = whyStranded(context, g, next);
  let why: string | undefined;
  if (limit === "down") why = undefined;
  else if (stranded !== undefined || next === undefined) why = stranded ?? "no other host can take it";
  else if (limit === "live" && wish?.boots !== true && isActive(g) && g.stoppingSinceMs === undefined)
    why = "it cannot migrate live, and the drain may not restart it";
  // What is relayed of a dead host looks fresh until the voters have answered.
  else if (now.bootMs < context.here.startedMs + settleMs && g.stoppingSinceMs === undefined && wish === undefined)
    why = "the agent has just started and is waiting for the status of the other hosts";
  else if (awaitsResume(g)) why = "resuming it first so that it can shut down";
  if (why === undefined) {
    stop(context, g, { ...leaving, next: stranded === undefined ? next : undefined }, now);
    return true;
  }
  g.drainWaits = why;
  context.wakeGuest(g, now.bootMs + strandedLookMs);
  // One missed renewal of the destination is no reason to boot the guest here again.
  if (g.stoppingSinceMs !== undefined && next === undefined && isHeirAway(context, g, now, false)) return true;
  g.stoppingSinceMs = undefined;
  if (wish !== undefined && !awaitsResume(g)) refuseMove(context, g, why);
  return false;
}

/** `host`, or the next choice if it has failed since it was chosen. */
function stillFit(context: ControllerContext, g: GuestState, host: HostId | undefined, now: Now): HostId | undefined {
  return host !== undefined && canTake(context, g, host) ? host : destinationOf(context, g, now);
}

/** Paused for a lost lease: stopping it in that state would destroy it. */
function awaitsResume(g: GuestState): boolean {
  const { observed, hasRun, promise } = g;
  if (observed?.state !== "paused" || observed.cause !== undefined || !hasRun) return false;
  return promise?.wanted === "running" && ownedClaim(g)?.pausedByHand !== true && ownedClaim(g)?.staleCopy !== true;
}

/** Owned guests that no other host would take, and not for a reason that may pass. */
export function strandedGuests(context: ControllerContext, now: Now): GuestId[] {
  const isStranded = (g: GuestState) =>
    nextHost(context, g, now) === undefined &&
    !isHeirAway(context, g, now, true) &&
    whyStranded(context, g, undefined) === undefined;
  return [...context.all.values()]
    .filter((g) => g.claim.is === "owned" && g.promise?.wanted !== "down" && isStranded(g))
    .map(({ guest }) => guest);
}

/** Why a guest that runs would stay off if it were stopped for `next`. Without `next`: the obstacle that left it no host. */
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
    const to = stillFit(context, g, g.release.to, now);
    g.release = to === undefined ? undefined : { ...g.release, to };
    if (to === undefined) {
      // That plan was for a restart, and the drain may still migrate the guest.
      g.plannedDestination = undefined;
      const text = `${g.guest} stays here: no other host can start it`;
      context.outbox.note({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text });
    }
  }
  const { release } = g;
  if (release === undefined || release.why !== undefined || context.here.obstacles.size === 0) return;
  const stranded = whyStranded(context, g, release.to ?? nextHost(context, g, now));
  if (stranded === undefined) return;
  if (release.mayStrand === true) {
    g.release = { ...release, to: undefined };
    return;
  }
  g.release = undefined;
  const text = `${g.guest} stays here: ${stranded}`;
  context.outbox.note({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text });
}

function nextHost(context: ControllerContext, g: GuestState, now: Now): HostId | undefined {
  return g.act?.kind === "move" ? g.act.to : destinationOf(context, g, now);
}

/** A drain stops no guest because the only other hosts are held, or have just missed a renewal. */
function awaitsHeir(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.departure?.wish !== undefined || g.stoppingSinceMs !== undefined || !isActive(g)) return false;
  context.wakeGuest(g, now.bootMs + 500);
  return isHeirAway(context, g, now, true);
}

/** A host that may run the guest is late, but cannot be fenced yet; with `orHeld`, also one that is held. */
function isHeirAway(context: ControllerContext, g: GuestState, now: Now, orHeld: boolean): boolean {
  const { self, gossip, holds, holder, membership } = context;
  return [...gossip.store.hosts].some(([host, { inc, matches }]) => {
    const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, inc);
    const isAway = goneMs > now.bootMs && (holds.holdsHost(host) ? orHeld : Number.isFinite(goneMs));
    return host !== self && isAway && matches.includes(g.promise?.placementKey ?? "");
  });
}

/** Why the guest should go, with the host it should go to; undefined when it stays. */
function reasonToLeave(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): Leaving | undefined {
  const heir = () => nextHost(context, g, now);
  if (context.here.switchingOff) return { why: "this host is shutting down", next: undefined };
  if (isHeld(context, g)) return undefined;
  if (promise.wanted === "down") return { why: whyDown(promise), next: undefined };
  if (g.release !== undefined) return { why: "its release was requested", ...g.release, next: g.release.to ?? heir() };
  if (g.promise === undefined)
    return isActive(g) ? undefined : { why: "policy no longer promises it and it is off", next: undefined };
  if (promise.guarded === true && !isActive(g))
    return { why: "policy no longer promises it here and it is off", next: undefined };
  if (context.holds.holdsHost(context.self)) return undefined;
  const wish = g.departure?.wish;
  if (wish !== undefined) return { why: "its move was requested", next: wish.to ?? heir(), live: true };
  if (context.here.draining) return { why: "this host is being drained", next: heir(), live: true };
  return betterElsewhere(context, g, promise, heir, now);
}

/** Reasons that count only where another host can have it: better on the wrong host than on none. */
function betterElsewhere(
  { rules }: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  heir: () => Leaving["next"],
  now: Now,
): Leaving | undefined {
  const { short, hasTriedElsewhere, isByHand } = g.runs;
  const crashes = !isByHand && rules.triesAnotherHost(short, hasTriedElsewhere);
  const failed = (crashes || g.startFailures >= startFailuresMax) && !isActive(g);
  // Whether another host could have it costs a plan: not for a guest that is well where it is.
  if (!failed && (promise.eligible || promise.guarded === true)) return undefined;
  const next = heir();
  if (next === undefined) return undefined;
  if (!failed) return { why: "its class is no longer defined here", next, live: true };
  // Given up for a while, and handed over whatever later looks at it say.
  g.avoidUntilMs = now.bootMs + avoidMs;
  g.startFailures = 0;
  g.runs.hasTriedElsewhere ||= crashes;
  const reason = crashes ? { why: "it keeps crashing here", word: crashWord } : { why: "it cannot be started here" };
  g.release = { to: next, ...reason };
  return { ...reason, next };
}
