/** A guest that this host owns under its present incarnation: keep it as policy wants it, or let it go in order. */

import { isHeld } from "../hold/held-guests.ts";
import { watchMove } from "../move/departure.ts";
import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { beginAction, failuresBeforeAlarm, force, isFree } from "./actions.ts";
import { ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import { fenceDisks, forgetFormerOwners } from "./disk-fence.ts";
import { leaveToLibvirt } from "./dropped.ts";
import { isFrozen, sayFrozen } from "./frozen.ts";
import { isolate } from "./isolation.ts";
import { leave } from "./leaving.ts";
import { awaitsSurrender } from "./lost-store.ts";
import { deadManAlive, type ControllerContext, freeSlots } from "./context.ts";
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
export function evaluateOwned(parts: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (parts.rules.mustSuspend(isEntitled(parts, promise, now))) {
    watchMove(parts, g, true, now);
    isolate(parts, g, promise, now);
    return;
  }
  g.isolatedSinceMs = undefined;
  // Also for a guest that is leaving: a migration or a shutdown may take minutes.
  if (g.isVersionPending) refresh(parts, g, now);
  if (awaitsSurrender(parts, g, now)) return;
  // Not even a handover: it would destroy a guest that can still shut down or migrate once it is thawed.
  if (isFrozen(parts, g) && promise.wanted !== "down") {
    sayFrozen(g, true);
    return;
  }
  if (isUnknown(g) && g.act?.kind !== "move") {
    const why = `its state is unknown: ${g.observed?.unknownReason}`;
    g.drainWaits = parts.here.draining ? why : undefined;
    setPhase(g, "unknown", why);
    refresh(parts, g, now);
    return;
  }
  if (leave(parts, g, promise, now)) return;
  if (leaveToLibvirt(parts, g, now)) return;
  refresh(parts, g, now);
  if (!parts.here.observedOnce || !isFree(parts, g, now)) return;
  if (dropStaleCopy(parts, g, now)) return;
  if (!isActive(g)) {
    if (isHeld(parts, g)) setPhase(g, "idle", "held: it stays off until it is started manually or the hold ends");
    else start(parts, g, promise, now);
    return;
  }
  if (promise.wanted === "suspended" || g.observed?.state === "running") forgetFormerOwners(parts, g, promise, now);
  if (promise.wanted === "suspended") {
    keepSuspended(parts, g, now);
    return;
  }
  if (g.observed?.state === "running") {
    const runs = g.storeLoss === undefined ? runsText(g) : `its storage is lost (${g.storeLoss.problem})`;
    setPhase(g, "running", `owned and running here${runs === "" ? "" : `, but ${runs}`}`);
    noteDiskWell(parts, g, now);
    if (!promise.eligible) parts.wakeGuest(g, now.bootMs + unwantedLookMs);
    return;
  }
  if (g.promise === undefined && !parts.rules.resumesDropped()) return;
  if (!staysPaused(parts, g, now)) resume(parts, g, promise, now);
}

/** The lease, or in gossip mode with `run` nothing but the own decision. */
export function isEntitled(parts: ControllerContext, promise: PromisedGuest, now: Now): boolean {
  return parts.holder.isLeased(now) || (promise.mode === "gossip" && promise.onIsolated.kind === "run");
}

/** True while a copy is there that must not be resumed. */
function dropStaleCopy(parts: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  if (claim?.staleCopy !== true) return false;
  if (!isActive(g)) {
    const { staleCopy: _gone, ...rest } = claim;
    setClaim(parts, g, { is: "owned", claim: rest });
    return false;
  }
  setPhase(g, "starting", "removing a stale copy first");
  force(parts, g, "destroy", "another host may have run the guest since this copy was paused", now);
  return true;
}

function refresh(parts: ControllerContext, g: GuestState, now: Now): void {
  if (ruledByGossip(g)) return;
  if (g.nextRefreshMs <= now.bootMs) {
    g.nextRefreshMs = refreshDueMs(now, refreshMs);
    const runId = ownedClaim(g)?.runId;
    const isUrgent = g.isVersionPending;
    parts.claimant.propose(g.guest, { kind: "refresh", isUrgent, ...(runId !== undefined && { runId }) });
  }
  parts.wakeGuest(g, g.nextRefreshMs);
}

function ruledByGossip(g: GuestState): boolean {
  return (g.promise ?? g.lastPromise)?.mode === "gossip";
}

/** Step 8 of the protocol: start paused. The dead-man's list names it in the same batch, before the act. */
function start(parts: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const { here } = parts;
  if (!here.hypervisorUp || !deadManAlive(here, now)) {
    parts.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "starting", here.hypervisorUp ? "waiting for the dead-man" : "waiting for the hypervisor");
    return;
  }
  if (g.startFailures > 0) {
    const againMs = g.actSinceMs + Math.min(30_000, 500 * 2 ** g.startFailures);
    if (now.bootMs < againMs) {
      parts.wakeGuest(g, againMs);
      return;
    }
  }
  const waits = startWait(parts, g, now);
  if (waits !== undefined) {
    setPhase(g, "starting", waits.why);
    parts.wakeGuest(g, waits.untilMs);
    return;
  }
  if (fenceDisks(parts, g, promise, now)) return;
  // One that goes on from its saved memory has booted already.
  if (ownedClaim(g)?.saved !== true && awaitsDependencies(parts, g, promise, now)) return;
  if (freeSlots(here, "starting") === 0) {
    setPhase(g, "starting", "claimed; queued behind other starts on this host");
    parts.awaitRoom(g, "starting");
    return;
  }
  if (g.awaits === undefined) setPhase(g, "starting", "claimed; starts paused");
  // Memory that was saved under an earlier claim may be older than the disks.
  const restores = parts.rules.restoresSaved(ownedClaim(g)?.saved === true);
  const why = restores ? "claimed by this host; resuming from its saved memory" : "claimed by this host";
  if (!restores) forgetPause(parts, g);
  const requires = parts.rules.requiredVersion(claimedVersion(g));
  beginAction(parts, g, { kind: "start-paused", why, ...(restores && { restores }), ...(requires && { requires }) }, now);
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
const resumesMost = 30;

/** Step 8 of the protocol: check lease and claim again, then resume. A process that the dead-man does not know is not resumed. */
function resume(parts: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const leased = isEntitled(parts, promise, now);
  const claim = ownedClaim(g);
  const owned = claim?.by === "gossip" || claim?.inc === parts.holder.identity.inc;
  const alive = deadManAlive(parts.here, now);
  if (!parts.rules.mayResume({ leased, owned, deadManAlive: alive })) {
    parts.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "isolated", alive ? "paused: no lease" : "paused: the dead-man is not responding");
    return;
  }
  if (promise.mode === "quorum" && parts.rules.awaitsRecord(claim?.blocksResume === true)) {
    setPhase(g, "starting", "paused until a quorum has recorded its disks");
    return;
  }
  // All guests of a host are resumed at once, which is what costs it the next lease where time is short.
  if (promise.mode === "quorum" && parts.holder.isShaky(now)) {
    parts.wakeGuest(g, now.bootMs + parts.membership.config.profile.renewMs / 2);
    setPhase(g, "isolated", "paused: the lease is unstable; waiting for its next renewal");
    return;
  }
  if (g.failures >= resumesMost) {
    setPhase(g, "starting", "its copy cannot be resumed; destroying it and restarting the guest");
    force(parts, g, "destroy", `resuming it failed ${g.failures} times`, now);
    return;
  }
  const stuck = g.failures >= failuresBeforeAlarm;
  setPhase(
    g,
    "starting",
    stuck ? "its process is not responding; retrying the resume" : "this host has the claim and a lease; resuming",
  );
  beginAction(parts, g, { kind: "resume", why: "claim and lease are valid" }, now);
}

function keepSuspended(parts: ControllerContext, g: GuestState, now: Now): void {
  if (g.observed?.state === "running") force(parts, g, "suspend", "policy wants it suspended", now);
  setPhase(g, "suspended", "policy wants it suspended");
}
