import type { HostEvent } from "../base/events.ts";
import { claimLeaseMs } from "../base/profile.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import { namedRun } from "../formats/run-id.ts";
import { beginAction, canBeginAction } from "../guests/actions.ts";
import type { ControllerContext } from "../guests/context.ts";
import { drainLimit } from "../guests/leaving/drain-terms.ts";
import { type Leaving, releaseClaim } from "../guests/leaving/stopping.ts";
import { skipFailureDelay } from "../guests/state/action.ts";
import { ownedClaim } from "../guests/state/claim.ts";
import {
  countMoveFailure,
  endCancellation,
  ensureDeparture,
  explainDrainWait,
  fallBackToRestart,
  noteCancellation,
  noteMovability,
  withdrawMove,
} from "../guests/state/departure.ts";
import { setPhase } from "../guests/state/phase.ts";
import { observe } from "../guests/state/process.ts";
import { noteMigrationEnded, noteSuspended } from "../guests/state/runs.ts";
import { type GuestState, isActive } from "../guests/state.ts";

/** Concurrent outgoing migrations, each to a different host. More would only share the link and converge slower. */
const movesMax = 2;
/** Interval at which the cancellation of a migration that continues is repeated. */
const againMs = 1_000;
const soleReplica = "the other replica of its disk is out of date";
const changedDisks = "its disks have changed";
const unrecordedDisks = "the record of its changed disks is still being written";

/**
 * Monitors a migration in progress; returns false if there is none. It is canceled before the lease ends, because a
 * hypervisor resumes a guest whose migration fails, so the dead-man would have to kill a guest that is still migrating.
 */
export function watchMove(context: ControllerContext, g: GuestState, isWanted: boolean, now: Now): boolean {
  const { action, departure } = g;
  if (action?.kind !== "move" || departure === undefined) return false;
  setPhase(g, "moving", `migrating to ${action.to}: ${action.why}`);
  const spareMs = spareLeaseMs(context, now);
  const isReplicated = context.rules.replicas.migrates(g.hasSoleReplica);
  // The destination has checked the earlier disks, and needs the record to recognize the new ones.
  const obstacle = isReplicated ? (awaitsDiskRecord(context, g) ? changedDisks : undefined) : soleReplica;
  if (isWanted && obstacle === undefined && ownedClaim(g)?.by === "quorum" && context.rules.goesOnMoving(spareMs)) {
    if (spareMs > 0) context.wakeGuest(g, now.bootMs + spareMs);
    return true;
  }
  if (departure.canceledMs === undefined || now.bootMs >= departure.canceledMs + againMs) {
    noteCancellation(departure, now);
    const why =
      spareMs > 0 ? (obstacle ?? "the migration is no longer needed") : "this host's lease is about to expire";
    context.outbox.addAction({ kind: "cancel-move", guest: g.guest, why });
  }
  context.wakeGuest(g, (departure.canceledMs ?? now.bootMs) + againMs);
  return true;
}

function awaitsDiskRecord({ rules }: ControllerContext, g: GuestState): boolean {
  return rules.awaitsDiskRecord(g.hasUnsentDisks);
}

function spareLeaseMs({ holder, membership }: ControllerContext, now: Now): number {
  return Math.floor(holder.remainingMs(now) - claimLeaseMs(membership.config.profile));
}

export function goesLive(g: GuestState, { live, next }: Leaving): boolean {
  return live === true && next !== undefined && canGoLive(g);
}

export function canGoLive(g: GuestState): boolean {
  const claim = ownedClaim(g);
  if (g.promise?.movable !== true || claim?.by !== "quorum" || g.release !== undefined) return false;
  const isHealthy = isActive(g) && (g.observed?.cause ?? "job") === "job" && claim.staleCopy !== true;
  return isHealthy && g.departure?.boots !== true && g.stoppingSinceMs === undefined;
}

/** Begins the migration when a slot is free. Returns false if the guest must be resumed first. */
export function depart(context: ControllerContext, g: GuestState, to: HostId, why: string, now: Now): boolean {
  const pausedByHand = ownedClaim(g)?.pausedByHand === true;
  const staysPaused = g.promise?.wanted === "suspended" || pausedByHand;
  if (g.observed?.state !== "running" && !staysPaused) return false;
  const { moving } = context.here;
  const departure = ensureDeparture(g);
  if (!context.rules.replicas.migrates(g.hasSoleReplica) && now.bootMs >= (departure.failed?.againMs ?? 0))
    noteFailure(context, g, to, soleReplica, now);
  const { failed } = departure;
  const isTurn = moving.size < movesMax && !moving.has(to) && now.bootMs >= (failed?.againMs ?? 0);
  const isUnrecorded = awaitsDiskRecord(context, g);
  if (!isTurn || isUnrecorded || spareLeaseMs(context, now) <= 0 || !canBeginAction(context, g, now)) {
    if (context.here.draining && failed !== undefined) explainDrainWait(g, `its last migration failed: ${failed.why}`);
    else if (context.here.draining && isUnrecorded) explainDrainWait(g, unrecordedDisks);
    const failure = failed === undefined ? "" : `; the last attempt failed: ${failed.why}`;
    setPhase(g, "moving", `waiting to migrate to ${to}: ${why}${failure}${isUnrecorded ? `; ${unrecordedDisks}` : ""}`);
    context.wakeGuest(g, now.bootMs + againMs);
    return true;
  }
  moving.add(to);
  beginAction(
    context,
    g,
    { kind: "move", to, why, pausedByHand, ...(!mayBoot(context, g) && { liveOnly: true }) },
    now,
  );
  context.touch(g);
  return true;
}

/** Whether a guest that turns out unable to migrate is restarted at the destination instead. */
function mayBoot(context: ControllerContext, g: GuestState): boolean {
  return g.departure?.request?.boots ?? drainLimit(context, g.guest) !== "live";
}

/** Drops a migration request that cannot be met, and logs why. The operator decides what to do next. */
export function refuseMove({ outbox }: ControllerContext, g: GuestState, why: string): void {
  withdrawMove(g);
  outbox.log({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text: `${g.guest} stays here: ${why}` });
}

export function onMoveDone(
  context: ControllerContext,
  g: GuestState,
  done: Extract<HostEvent, { kind: "act-done" }>,
  now: Now,
): void {
  const { act: action, outcome, ticket, reason = "no reason given" } = done;
  if (action.kind !== "move") return;
  context.here.moving.delete(action.to);
  noteMigrationEnded(g.runs, now);
  for (const other of context.all.values()) if (other.departure !== undefined) context.touch(other);
  const { departure } = g;
  if (departure === undefined) return;
  endCancellation(departure);
  // The hypervisor paused the guest for the final copy round, and may have left it paused.
  noteSuspended(g.runs, now);
  const isReplicated = context.rules.replicas.migrates(g.hasSoleReplica);
  if (ticket !== undefined && context.rules.vouchesForCopy(outcome) && isReplicated) {
    // Release without waiting for an observation or a lease: the guest is paused meanwhile, and `done` guarantees that
    // it never executes here again.
    releaseClaim(context, g, { next: action.to, handover: namedRun(ticket) }, now);
    observe(g, undefined);
    return;
  }
  noteMovability(g, done.boots !== true);
  if (done.boots === true && mayBoot(context, g)) {
    fallBackToRestart(departure);
    skipFailureDelay(g);
    const text = `${g.guest} restarts on ${action.to}: ${reason}`;
    context.outbox.log({ level: "info", code: "MOVE_BOOTS", guest: g.guest, text });
    return;
  }
  noteFailure(context, g, action.to, isReplicated ? reason : soleReplica, now);
}

function noteFailure(context: ControllerContext, g: GuestState, to: HostId, reason: string, now: Now): void {
  const { departure } = g;
  if (departure === undefined) return;
  countMoveFailure(g, departure, reason, now);
  refuseMove(context, g, `its migration to ${to} failed: ${reason}`);
}
