/** Keeps a guest that this incarnation owns in its promised state, or hands it over in an orderly way. */

import type { Now } from "../../base/time.ts";
import type { GuestId, PromisedGuest } from "../../base/types.ts";
import { watchMove } from "../../move/departure.ts";
import { stopInPlace } from "../../shutdown/stop-in-place.ts";
import { beginAction, canBeginAction, force } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, deadManAlive, freeSlots } from "../context.ts";
import { leaveToLibvirt } from "../leaving/dropped.ts";
import { leave } from "../leaving/leaving.ts";
import { awaitsSurrender } from "../leaving/lost-store.ts";
import { isHeld } from "../orders/held-guests.ts";
import { failuresBeforeAlarm } from "../state/action.ts";
import { noteMayHaveMissedStop, ownedClaim, refreshAt, scheduleRefresh } from "../state/claim.ts";
import { endCondition, noteCondition } from "../state/conditions.ts";
import { explainDrainWait } from "../state/departure.ts";
import { setPhase } from "../state/phase.ts";
import { noteExecuted } from "../state/runs.ts";
import { effectivePromise, type GuestState, isActive, isUnknown } from "../state.ts";
import { fenceDisks, forgetFormerOwners } from "./disk-fence.ts";
import { isFrozen, setFrozenPhase } from "./frozen.ts";
import { guardAwaited, reviewGuard } from "./guarding.ts";
import { isolate } from "./isolation.ts";
import { hasJobPause } from "./job-pauses.ts";
import { noteDiskRecovered, staysPaused } from "./pauses.ts";
import { awaitsReclaim, needsNoLease, reviewPin } from "./pinning.ts";
import { awaitsText, forgetPause, runsText, seconds } from "./runs.ts";
import { awaitsDependencies } from "./start-order.ts";
import { claimedVersion, unblockResume } from "./state-record.ts";

const ineligiblePollMs = 500;
/**
 * Retry intervals for a start that waits. @default 1 s for another host's lock, where each try costs one short-lived
 * QEMU process; 10 s for memory that an operator saved, and restores without Berth
 */
const startRetryMs = { disk: 1_000, memory: 10_000 };

export function evaluateOwned(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (context.holder.isLeased(now)) reviewPin(context, g, now);
  if (awaitsReclaim(context, g) || (needsNoLease(context, g) && !context.holder.isLeased(now))) {
    keepPinned(context, g, now);
    return;
  }
  if (context.rules.mustSuspend(isEntitled(context, promise, now))) {
    watchMove(context, g, true, now);
    isolate(context, g, promise, now);
    return;
  }
  endCondition(g, "isolatedSinceMs");
  // Refresh even if the guest is leaving, because a migration or a shutdown may take minutes.
  if (g.isVersionPending) refresh(context, g, now);
  if (awaitsSurrender(context, g, now)) return;
  // Do not hand over a frozen guest: that would destroy a guest that can still shut down or migrate once thawed.
  if (isFrozen(context, g) && promise.wanted !== "down") {
    setFrozenPhase(g, true);
    return;
  }
  if (isUnknown(g) && g.action?.kind !== "move") {
    const why = `its state is unknown: ${g.observed?.unknownReason}`;
    explainDrainWait(g, context.here.draining ? why : undefined);
    setPhase(g, "unknown", why);
    refresh(context, g, now);
    return;
  }
  const shutdown = stopInPlace(context, g, now);
  // A migration would end the job's pause, and a shutdown would have to end it or destroy the guest.
  const awaitsJob = hasJobPause(context, g);
  if (shutdown === "resume" && !awaitsJob && canBeginAction(context, g, now)) resume(context, g, promise, now);
  if (shutdown !== undefined) return;
  if (awaitsJob && promise.wanted !== "down")
    explainDrainWait(g, context.here.draining ? "a job has paused it; see `berth get jobs`" : undefined);
  else if (leave(context, g, promise, now) || leaveToLibvirt(context, g, now)) return;
  refresh(context, g, now);
  if (!context.here.observedOnce || !canBeginAction(context, g, now)) return;
  if (dropStaleCopy(context, g, now)) return;
  if (!isActive(g)) {
    if (isHeld(context, g)) setPhase(g, "idle", "held: it stays off until it is started manually or the hold ends");
    else if (context.here.shutdown === undefined) start(context, g, promise, now);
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
    noteDiskRecovered(context, g, now);
    // A migrated guest runs before its first record is confirmed, and the stored wait would outlast this agent run.
    unblockResume(context, g);
    noteExecuted(g.runs, true);
    if (!promise.eligible) context.wakeGuest(g, now.bootMs + ineligiblePollMs);
    return;
  }
  if (g.promise === undefined && !context.rules.resumesDropped()) return;
  if (!staysPaused(context, g, now)) resume(context, g, promise, now);
}

/** Leaves a pinned guest as it is until its claim has a lease again. A start or resume needs one. */
function keepPinned(context: ControllerContext, g: GuestState, now: Now): void {
  const why = context.holder.isLeased(now) ? "its claim is being renewed" : "this host has no lease";
  noteCondition(g, "isolatedSinceMs", now);
  if (watchMove(context, g, false, now)) return;
  if (!isActive(g)) {
    noteMayHaveMissedStop(g, true);
    setPhase(g, "isolated", `off: ${why}`);
  } else if (isUnknown(g)) setPhase(g, "unknown", `its state is unknown: ${g.observed?.unknownReason}`);
  else if (g.observed?.state === "running") {
    if (stopInPlace(context, g, now) === undefined) setPhase(g, "running", `pinned and running here; ${why}`);
  } else if (g.observed?.cause !== undefined || !staysPaused(context, g, now))
    setPhase(g, "isolated", `paused: ${why}`);
}

/** Whether this host may execute the guest: it has a lease, or the guest is in gossip mode with `on_isolated: run`. */
export function isEntitled(context: ControllerContext, promise: PromisedGuest, now: Now): boolean {
  return context.holder.isLeased(now) || (promise.mode === "gossip" && promise.onIsolated.kind === "run");
}

function hasCurrentClaim({ holder }: ControllerContext, g: GuestState): boolean {
  const claim = ownedClaim(g);
  return claim?.by === "gossip" || claim?.inc === holder.identity.inc;
}

/**
 * Where a hypervisor cannot start a guest paused, the start itself executes the guest. It may have been queued for
 * longer than a lease, so it needs the same check as a resume.
 */
export function refusesExecution(context: ControllerContext, guest: GuestId, now: Now): string | undefined {
  const g = context.all.get(guest);
  const promise = g && effectivePromise(g);
  const owned = g !== undefined && hasCurrentClaim(context, g);
  const leased = promise !== undefined && isEntitled(context, promise, now);
  if (context.rules.mayResume({ leased, owned, deadManAlive: deadManAlive(context.here, now) }))
    return g && guardAwaited(context, g);
  if (!owned) return "this host no longer has its claim";
  return leased ? "the dead-man is not responding" : "this host has no lease";
}

/** Destroys a local copy that must not be resumed. Returns true while the copy exists. */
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
  if (isInGossipMode(g)) return;
  reviewGuard(context, g, now);
  if (g.nextRefreshMs <= now.bootMs) {
    scheduleRefresh(g, now);
    const run = ownedClaim(g)?.run;
    const precedesStart = g.mayHaveMissedStop && !isActive(g);
    const isUrgent = g.isVersionPending || precedesStart;
    context.claimant.propose(g.guest, {
      kind: "refresh",
      isUrgent,
      precedesStart,
      ...(run && { run }),
    });
  }
  context.wakeGuest(g, g.nextRefreshMs);
}

function isInGossipMode(g: GuestState): boolean {
  return (g.promise ?? g.lastPromise)?.mode === "gossip";
}

/** Starts the guest paused (protocol, step 8). The dead-man's file lists it in the same batch, before the action. */
function start(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const { here } = context;
  if (!here.hypervisorUp || !deadManAlive(here, now)) {
    context.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "starting", here.hypervisorUp ? "waiting for the dead-man" : "waiting for the hypervisor");
    return;
  }
  // Otherwise the start could restore an older record over the definition with which the guest has just stopped.
  if (context.rules.awaitsLastRecord(g.recordAwaited !== undefined)) {
    setPhase(g, "starting", `off: ${g.recordAwaited}`);
    return;
  }
  if (awaitsRegister(context, g, now)) return;
  if (g.startFailures > 0) {
    const againMs = g.actionSinceMs + Math.min(30_000, 500 * 2 ** g.startFailures);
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
  if (promise.startsRunning === true && awaitsGuard(context, g, "off", now)) return;
  // A guest that resumes from saved memory has already booted, so it does not wait for its dependencies.
  if (ownedClaim(g)?.saved !== true && awaitsDependencies(context, g, promise, now)) return;
  if (freeSlots(here, "starting") === 0) {
    setPhase(g, "starting", "claimed; queued behind other starts on this host");
    context.awaitSlot(g, "starting");
    return;
  }
  if (g.awaits === undefined) setPhase(g, "starting", "claimed; starts paused");
  // Memory that was saved under an earlier claim may be older than the disks.
  const restores = context.rules.restoresSaved(ownedClaim(g)?.saved === true);
  const why = restores ? "claimed by this host; resuming from its saved memory" : "claimed by this host";
  if (!restores) forgetPause(context, g);
  noteExecuted(g.runs, false);
  const requires = context.rules.requiredVersion(claimedVersion(g));
  beginAction(
    context,
    g,
    { kind: "start-paused", why, ...(restores && { restores }), ...(requires && { requires }) },
    now,
  );
}

function awaitsGuard(context: ControllerContext, g: GuestState, state: "off" | "paused", now: Now): boolean {
  const why = guardAwaited(context, g);
  if (why === undefined) return false;
  setPhase(g, "starting", `${state}: ${why}`);
  refresh(context, g, now);
  return true;
}

/** The message with a stop may be lost although the next lease arrives, so a restart after a gap reads the register. */
function awaitsRegister(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (isInGossipMode(g) || !context.rules.rereadsRegister(g.mayHaveMissedStop)) return false;
  if (g.nextTryMs <= now.bootMs && !context.claimant.isProposing(g.guest)) {
    refreshAt(g, now.bootMs);
    refresh(context, g, now);
  }
  setPhase(g, "starting", "off: asking the voters whether it was stopped while this host had no lease");
  context.wakeGuest(g, now.bootMs + 500);
  return true;
}

function startWait(
  { rules }: ControllerContext,
  g: GuestState,
  now: Now,
): { readonly why: string; readonly untilMs: number } | undefined {
  const heldUntilMs = g.awaits === undefined ? 0 : g.failedMs + startRetryMs[g.awaits];
  if (g.awaits !== undefined && now.bootMs < heldUntilMs) return { why: awaitsText(g, g.awaits), untilMs: heldUntilMs };
  const untilMs = g.runs.endedMs + rules.crashPauseMs(g.runs.short);
  if (now.bootMs >= untilMs) return undefined;
  return {
    why: `${runsText(g)}; restarting in ${seconds(untilMs - now.bootMs)}`,
    untilMs: Math.min(untilMs, now.bootMs + 1_000),
  };
}

/**
 * A copy that has failed to resume this many times is destroyed and the guest restarted, because its storage has locked
 * it out or its process is broken. @default 30, about two minutes: enough for a slow hypervisor to respond, and for
 * storage to return after a network outage
 */
const resumesMax = 30;

/** Checks lease and claim again (protocol, step 8). The dead-man knows the process before it is resumed. */
function resume(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const leased = isEntitled(context, promise, now);
  const claim = ownedClaim(g);
  const owned = hasCurrentClaim(context, g);
  const alive = deadManAlive(context.here, now);
  if (!context.rules.mayResume({ leased, owned, deadManAlive: alive })) {
    context.wakeGuest(g, now.bootMs + 500);
    setPhase(g, "isolated", alive ? "paused: no lease" : "paused: the dead-man is not responding");
    return;
  }
  if (awaitsGuard(context, g, "paused", now)) return;
  // Only a start waits for its record. A migrated or adopted guest has written already, so waiting saves nothing.
  const isStart = !g.runs.hasExecuted;
  if (isStart && context.rules.awaitsFirstRecord(g.recordAwaited !== undefined)) {
    setPhase(g, "starting", `paused: ${g.recordAwaited}`);
    return;
  }
  if (isStart && promise.mode === "quorum" && context.rules.awaitsRecord(claim?.blocksResume === true)) {
    setPhase(g, "starting", "paused until a quorum has recorded its disks");
    return;
  }
  // Resuming all guests at once could cost an overloaded host its next lease.
  if (promise.mode === "quorum" && context.holder.isUnstable(now)) {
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
