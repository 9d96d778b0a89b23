/**
 * Handles an owned guest that is paused under a valid lease: by the hypervisor, an operator, a job or the protocol. Only
 * what the protocol paused is resumed immediately. A manual pause is respected, and a guest with a disk error is resumed with
 * backoff.
 */

import type { Now } from "../../base/time.ts";
import type { GuestId, GuestObservation } from "../../base/types.ts";
import { force } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim } from "../state/claim.ts";
import { setPhase } from "../state/phase.ts";
import { beginDiskBackoff, countDiskRetry, endDiskBackoff, expectCrash } from "../state/runs.ts";
import type { GuestState } from "../state.ts";
import { staysPausedForJob } from "./job-pauses.ts";
import { needsNoLease } from "./pinning.ts";
import { forgetPause, seconds } from "./runs.ts";

const pollMs = 1_000;
/** A heartbeat that is read this long after a pause was certainly written after the pause. */
const heartbeatMs = 600;
/** A suspend from the previous agent run that hung in QEMU can still take effect this long after this run began. */
const lateSuspendMs = 55_000;
/** libvirt closes the job of an abandoned migration within this time. */
const migrationCleanupMs = 2_000;

/** Status texts for the causes that keep a guest paused. The hypervisor reports the end of each as a state change. */
const pauseReasons: Readonly<Partial<Record<NonNullable<GuestObservation["cause"]>, string>>> = {
  job: "paused by libvirt for a save, a snapshot or a migration; it resumes automatically",
  crashed: "crashed and preserved (on_crash=preserve); `berth retry` restarts it",
  watchdog: "paused by its own watchdog, as its definition specifies; `virsh resume` resumes it",
};

/** Whether the guest stays paused for now. If so, sets its phase and schedules the next evaluation. */
export function staysPaused(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (staysPausedForJob(context, g)) return true;
  if (context.here.unrecorded.includes(g.guest)) {
    setPhase(g, "suspended", "paused until a quorum has recorded its change of disks");
    context.wakeGuest(g, now.bootMs + heartbeatMs / 2);
    return true;
  }
  const cause = g.observed?.cause;
  const isOurs = cause === "job" && isJobOver(g);
  const why = cause === undefined || isOurs ? undefined : pauseReasons[cause];
  if (why !== undefined) {
    if (cause !== "job" && g.reason !== why)
      logWarning(context, g, cause === "crashed" ? "GUEST_CRASHED" : "GUEST_PAUSED", `${g.guest} is ${why}`);
    setPhase(g, "suspended", why);
    context.wakeGuest(g, now.bootMs + pollMs);
    return true;
  }
  if (cause === "io-error") return waitsForDisk(context, g, now);
  if (cause !== "halted") return isPausedManually(context, g, now);
  endHalted(context, g, now);
  return true;
}

/**
 * Whether the cause `job` is outdated. libvirt reports a migration as the reason of a pause until the next resume. That
 * affects a guest started paused from saved memory, and a guest suspended while a migration was being prepared, which
 * libvirt does not resume if the migration is abandoned.
 */
function isJobOver({ runs: { runningMs, pausedMs, migrationEndedMs } }: GuestState): boolean {
  return runningMs === undefined || runningMs <= migrationEndedMs || pausedMs <= migrationEndedMs + migrationCleanupMs;
}

/** Destroys a guest that KVM halted, which counts as a crash. During a hold it is kept for the operator to inspect. */
function endHalted(context: ControllerContext, g: GuestState, now: Now): void {
  const why = "halted by a KVM error; see its log in /var/log/libvirt/qemu";
  if (context.holds.ofGuest(g.guest) !== undefined) {
    setPhase(g, "suspended", `${why}; it restarts when the hold ends`);
    context.wakeGuest(g, now.bootMs + pollMs);
    return;
  }
  expectCrash(g.runs, "halted");
  setPhase(g, "starting", why);
  force(context, g, "destroy", `it was ${why}`, now);
}

/** Returns true during the backoff after an I/O error. Otherwise counts the resume that follows as one attempt. */
function waitsForDisk(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { runs } = g;
  if (runs.diskAgainMs === 0) {
    beginDiskBackoff(runs, now);
    logWarning(
      context,
      g,
      "GUEST_IO_ERROR",
      `${g.guest} is paused by an I/O error: no space, or its disk is unreachable`,
    );
  }
  if (now.bootMs < runs.diskAgainMs) {
    const leftMs = runs.diskAgainMs - now.bootMs;
    setPhase(
      g,
      "suspended",
      `paused by an I/O error: no space, or its disk is unreachable; retrying in ${seconds(leftMs)}`,
    );
    context.wakeGuest(g, Math.min(runs.diskAgainMs, now.bootMs + pollMs));
    return true;
  }
  countDiskRetry(runs, now);
  return false;
}

/** Resets the I/O error backoff once the guest has kept running through the whole delay after its last resume. */
export function noteDiskRecovered(context: ControllerContext, g: GuestState, now: Now): void {
  const { runs } = g;
  if (runs.diskAgainMs === 0) return;
  if (now.bootMs < runs.diskAgainMs) {
    context.wakeGuest(g, runs.diskAgainMs);
    return;
  }
  endDiskBackoff(runs);
}

/** An operator has ended the manual pause of these guests while no agent saw it, so their present pause is Berth's. */
export function noteUndoneResumes(context: ControllerContext, guests: readonly GuestId[]): void {
  for (const guest of guests) {
    const g = context.all.get(guest);
    if (g === undefined || ownedClaim(g)?.pausedByHand !== true) continue;
    forgetPause(context, g);
    context.touch(g);
  }
}

const manualPauseText = "suspended manually; `virsh resume` resumes it";

/**
 * Whether an operator paused the guest: neither agent nor dead-man has stopped it since it was last observed running.
 * The result is persisted with the claim, so that a later pause by the dead-man or an agent restart does not make it
 * Berth's own pause.
 */
function isPausedManually(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  const { runs } = g;
  const { deadManStoppedMs, deadManSeenMs, startedMs } = context.here;
  if (claim?.pausedByHand !== true) {
    if (claim === undefined || deadManStoppedMs === undefined || runs.runningMs === undefined) return false;
    // The dead-man can have paused a pinned guest only as the lease expired, while its list was not yet current.
    const pinnedMs = needsNoLease(context, g) ? g.isolatedSinceMs : undefined;
    const stoppedMs = Math.max(runs.suspendedMs, Math.min(deadManStoppedMs, pinnedMs ?? deadManStoppedMs));
    if (!context.rules.isPausedByHand(Math.max(stoppedMs, startedMs + lateSuspendMs), runs.runningMs)) {
      if (context.rules.isPausedByHand(stoppedMs, runs.runningMs)) logUncertainResume(context, g, afterAgentStart);
      else if (runs.runningMs > stoppedMs) logUncertainResume(context, g, afterOwnPause);
      return false;
    }
    if (deadManSeenMs < runs.pausedMs + heartbeatMs) {
      setPhase(g, "suspended", "paused, but not by the agent; checking whether the dead-man paused it");
      context.wakeGuest(g, now.bootMs + heartbeatMs / 2);
      return true;
    }
    setClaim(context, g, { is: "owned", claim: { ...claim, pausedByHand: true } });
    logWarning(context, g, "GUEST_PAUSED", `${g.guest} is ${manualPauseText}`);
  }
  setPhase(g, "suspended", manualPauseText);
  return true;
}

const afterAgentStart = [
  "within a minute of the agent's start, possibly by the previous agent run",
  "that minute",
] as const;
const afterOwnPause = [
  "within seconds of a start or pause by Berth, possibly by a late request",
  "those seconds",
] as const;

/** Logs the resume, because an operator may have paused the guest after all. */
function logUncertainResume(
  context: ControllerContext,
  g: GuestState,
  [when, period]: readonly [string, string],
): void {
  const why = `${g.guest} was paused ${when}: resuming it`;
  if (g.reason !== why)
    logWarning(context, g, "GUEST_RESUMED", `${why}; \`virsh suspend\` keeps it paused after ${period}`);
  setPhase(g, "starting", why);
}

function logWarning({ outbox }: ControllerContext, { guest }: GuestState, code: string, text: string): void {
  outbox.log({ level: "warning", code, guest, text });
}
