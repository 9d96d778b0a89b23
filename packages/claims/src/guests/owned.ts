/** A guest that this host owns under its present incarnation: keep it as policy wants it, or let it go in order. */

import { isHeld } from "../hold/held-guests.ts";
import { watchMove } from "../move/departure.ts";
import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { beginAction, failuresBeforeAlarm, force, isFree } from "./actions.ts";
import { ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import { type ControllerContext, deadManAlive, freeSlots } from "./context.ts";
import { fenceDisks, forgetFormerOwners } from "./disk-fence.ts";
import { leaveToLibvirt } from "./dropped.ts";
import { isFrozen, sayFrozen } from "./frozen.ts";
import { isolate } from "./isolation.ts";
import { leave } from "./leaving.ts";
import { awaitsSurrender } from "./lost-store.ts";
import { noteDiskWell, staysPaused } from "./pauses.ts";
import { awaitsText, forgetPause, runsText, seconds } from "./runs.ts";
import { awaitsDependencies } from "./start-order.ts";
import { type GuestState, isActive, isUnknown, setPhase } from "./state.ts";
import { claimedVersion } from "./state-record.ts";

/** Owners repeat their claims this often while a voter of the set has not acknowledged them: it may lag. */
export const refreshMs = 60_000;
/**
 * And this often when all have. Nothing needs it: the lease proves the claim, and a voter forgets nothing. It mends what should not
 * happen, such as a voter's disk that was brought back from a backup. @default 10 min: a thousand guests are then two writes a second
 */
export const refreshSettledMs = 600_000;

/** Moments at which claims are repeated, boot-time: the same for all guests of a host, so that they travel together. */
export function refreshDueMs(now: Now, everyMs: number): number {
  return (Math.floor(now.bootMs / everyMs) + 1) * everyMs;
}

/** A guest whose class holds here no longer goes as soon as another host can have it. */
const unwantedLookMs = 500;
/**
 * A start that waits is tried again this soon. @default 1 s for another host's lock: it costs one QEMU that ends at once; 10 s for a file of
 * the operator's, which brings the guest back without this host
 */
const heldAgainMs = { disk: 1_000, memory: 10_000 };

/** One look at an owned guest: isolate, let go, start, resume, or leave alone. */
export function evaluateOwned(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (context.rules.mustSuspend(isEntitled(context, promise, now))) {
    watchMove(context, g, true, now);
    isolate(context, g, promise, now);
    return;
  }
  g.isolatedSinceMs = undefined;
  // Also for a guest that is leaving: a migration or a shutdown may take minutes.
  if (g.isVersionPending) refresh(context, g, now);
  if (awaitsSurrender(context, g, now)) return;
  // Not even a handover: it would destroy a guest that can still shut down or migrate once it is thawed.
  if (isFrozen(context, g) && promise.wanted !== "down") {
    sayFrozen(g, true);
    return;
  }
  if (isUnknown(g) && g.act?.kind !== "move") {
    const why = `its state is unknown: ${g.observed?.unknownReason}`;
    g.drainWaits = context.here.draining ? why : undefined;
    setPhase(g, "unknown", why);
    refresh(context, g, now);
    return;
  }
  if (leave(context, g, promise, now)) return;
  if (leaveToLibvirt(context, g, now)) return;
  refresh(context, g, now);
  if (!context.here.observedOnce || !isFree(context, g, now)) return;
  if (dropStaleCopy(context, g, now)) return;
  if (!isActive(g)) {
    if (isHeld(context, g)) setPhase(g, "idle", "held: it stays off until it is started manually or the hold ends");
    else start(context, g, promise, now);
    return;
  }
  if (promise.wanted === "suspended" || g.observed?.state === "running") forgetFormerOwners(context, g, promise, now);
  if (promise.wanted === "suspended") {
    keepSuspended(context, g, now);
    return;
  }
  if (g.observed?.state === "running") {
    const runs = g.storeLoss === undefined ? runsText(g) : `its storage is lost (${g.storeLoss.problem})`;
    setPhase(g, "running", `owned and running here${runs === "" ? "" : `, but ${runs}`}`);
    noteDiskWell(context, g, now);
    if (!promise.eligible) context.wakeGuest(g, now.bootMs + unwantedLookMs);
    return;
  }
  if (g.promise === undefined && !context.rules.resumesDropped()) return;
  if (!staysPaused(context, g, now)) resume(context, g, promise, now);
}

/** The lease, or in gossip mode with `run` nothing but the own decision. */
export function isEntitled(context: ControllerContext, promise: PromisedGuest, now: Now): boolean {
  return context.holder.isLeased(now) || (promise.mode === "gossip" && promise.onIsolated.kind === "run");
}

/** True while a copy is there that must not be resumed. */
function dropStaleCopy(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  if (claim?.staleCopy !== true) return false;
  if (!isActive(g)) {
    const { staleCopy: _gone, ...rest } = claim;
    setClaim(context, g, { is: "owned", claim: rest });
    return false;
  }
  setPhase(g, "starting", "removing a stale copy first");
  force(context, g, "destroy", "another host may have run the guest since this copy was paused", now);
  return true;
}

function refresh(context: ControllerContext, g: GuestState, now: Now): void {
  if (ruledByGossip(g)) return;
  if (g.nextRefreshMs <= now.bootMs) {
    g.nextRefreshMs = refreshDueMs(now, refreshMs);
    const runId = ownedClaim(g)?.runId;
    const isUrgent = g.isVersionPending;
    context.claimant.propose(g.guest, { kind: "refresh", isUrgent, ...(runId !== undefined && { runId }) });
  }
  context.wakeGuest(g, g.nextRefreshMs);
}

function ruledByGossip(g: GuestState): boolean {
  return (g.promise ?? g.lastPromise)?.mode === "gossip";
}

/** Step 8 of the protocol: start paused. The dead-man's list names it in the same batch, before the act. */
function start(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const { here } = context;
  if (!here.hypervisorUp || !deadManAlive(here, now)) {
    context.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "starting", here.hypervisorUp ? "waiting for the dead-man" : "waiting for the hypervisor");
    return;
  }
  if (g.startFailures > 0) {
    const againMs = g.actSinceMs + Math.min(30_000, 500 * 2 ** g.startFailures);
    if (now.bootMs < againMs) {
      context.wakeGuest(g, againMs);
      return;
    }
  }
  const waits = startWait(context, g, now);
  if (waits !== undefined) {
    setPhase(g, "starting", waits.why);
    context.wakeGuest(g, waits.untilMs);
    return;
  }
  if (fenceDisks(context, g, promise, now)) return;
  // One that goes on from its saved memory has booted already.
  if (ownedClaim(g)?.saved !== true && awaitsDependencies(context, g, promise, now)) return;
  if (freeSlots(here, "starting") === 0) {
    setPhase(g, "starting", "claimed; queued behind other starts on this host");
    context.awaitRoom(g, "starting");
    return;
  }
  if (g.awaits === undefined) setPhase(g, "starting", "claimed; starts paused");
  // Memory that was saved under an earlier claim may be older than the disks.
  const restores = context.rules.restoresSaved(ownedClaim(g)?.saved === true);
  const why = restores ? "claimed by this host; resuming from its saved memory" : "claimed by this host";
  if (!restores) forgetPause(context, g);
  const requires = context.rules.requiredVersion(claimedVersion(g));
  beginAction(
    context,
    g,
    { kind: "start-paused", why, ...(restores && { restores }), ...(requires && { requires }) },
    now,
  );
}

/** Until when a start is put off for what the last ones came to; undefined where it may begin now. */
function startWait(
  { rules }: ControllerContext,
  g: GuestState,
  now: Now,
): { readonly why: string; readonly untilMs: number } | undefined {
  const heldUntilMs = g.awaits === undefined ? 0 : g.failedMs + heldAgainMs[g.awaits];
  if (g.awaits !== undefined && now.bootMs < heldUntilMs) return { why: awaitsText(g, g.awaits), untilMs: heldUntilMs };
  const untilMs = g.runs.endedMs + rules.crashPauseMs(g.runs.short);
  if (now.bootMs >= untilMs) return undefined;
  return {
    why: `${runsText(g)}; restarting in ${seconds(untilMs - now.bootMs)}`,
    untilMs: Math.min(untilMs, now.bootMs + 1_000),
  };
}

/**
 * A copy that failed to resume so often never will: its storage has shut it out, or its process is broken. It gives way to a new start. @default 30, about
 * two minutes: a hypervisor that is slow has answered by then, and storage that was away with the network is back
 */
const resumesMax = 30;

/** Step 8 of the protocol: check lease and claim again, then resume. A process that the dead-man does not know is not resumed. */
function resume(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const leased = isEntitled(context, promise, now);
  const claim = ownedClaim(g);
  const owned = claim?.by === "gossip" || claim?.inc === context.holder.identity.inc;
  const alive = deadManAlive(context.here, now);
  if (!context.rules.mayResume({ leased, owned, deadManAlive: alive })) {
    context.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "isolated", alive ? "paused: no lease" : "paused: the dead-man is not responding");
    return;
  }
  if (promise.mode === "quorum" && context.rules.awaitsRecord(claim?.blocksResume === true)) {
    setPhase(g, "starting", "paused until a quorum has recorded its disks");
    return;
  }
  // All guests of a host are resumed at once, which is what costs it the next lease where time is short.
  if (promise.mode === "quorum" && context.holder.isShaky(now)) {
    context.wakeGuest(g, now.bootMs + context.membership.config.profile.renewMs / 2);
    setPhase(g, "isolated", "paused: the lease is unstable; waiting for its next renewal");
    return;
  }
  if (g.failures >= resumesMax) {
    setPhase(g, "starting", "its copy cannot be resumed; destroying it and restarting the guest");
    force(context, g, "destroy", `resuming it failed ${g.failures} times`, now);
    return;
  }
  const stuck = g.failures >= failuresBeforeAlarm;
  setPhase(
    g,
    "starting",
    stuck ? "its process is not responding; retrying the resume" : "this host has the claim and a lease; resuming",
  );
  beginAction(context, g, { kind: "resume", why: "claim and lease are valid" }, now);
}

function keepSuspended(context: ControllerContext, g: GuestState, now: Now): void {
  if (g.observed?.state === "running") force(context, g, "suspend", "policy wants it suspended", now);
  setPhase(g, "suspended", "policy wants it suspended");
}
