/** A guest that keeps crashing is restarted with backoff, and tried once on another host. */

import type { StartAwaits } from "../../base/events.ts";
import type { Now } from "../../base/time.ts";
import type { GuestObservation } from "../../base/types.ts";
import { force, shutdownMsOf } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim } from "../state/claim.ts";
import { noteMovability } from "../state/departure.ts";
import {
  continueRun,
  countEnding,
  countReset,
  endRun,
  expectShutdown,
  forgetCrashes,
  skipDiskDelay,
} from "../state/runs.ts";
import { forgetStartFailures } from "../state/start.ts";
import type { GuestState } from "../state.ts";

const endings: Readonly<Record<string, string>> = {
  crashed: "crashed",
  fenced: "was stopped because a storage fence broke its writes",
  halted: "was halted by a KVM error",
  silent: "was stopped because its guest agent stopped responding",
  watchdog: "was powered off by its watchdog",
  destroyed: "was destroyed manually",
};

/** Updates the run history from an observation. Must be called before `g.observed` is replaced. */
export function noteRun(context: ControllerContext, g: GuestState, seen: GuestObservation | undefined, now: Now): void {
  if (seen?.unknownReason !== undefined) return;
  const { runs } = g;
  if (seen !== undefined && seen.state !== "off") {
    // The previous agent run may have asked the guest to shut down.
    if (!context.here.observedOnce) expectShutdown(runs, now.bootMs + shutdownMsOf(g));
    continueRun(runs, seen.state, g.observed?.state !== seen.state, now);
    clearClaimFlags(context, g, seen.state);
    return;
  }
  const { sinceMs, failure, askedUntilMs } = runs;
  endRun(runs);
  if (sinceMs === undefined) return;
  if (seen?.cause === "saved") {
    noteSaved(context, g);
    return;
  }
  if (failure === undefined && !endedByItself(context, g, now)) return;
  const cause = failure ?? seen?.cause;
  if (context.rules.isOwnShutdown(cause, now.bootMs < askedUntilMs) && stopItself(context, g)) return;
  const hasCrashed = failure !== undefined || cause === "crashed";
  const forMs = now.bootMs - sinceMs;
  countEnding(runs, forMs, endings[cause ?? ""] ?? "ended by itself", cause === "destroyed", now);
  const again = runs.short > 1 ? `; restarting it in ${seconds(context.rules.crashPauseMs(runs.short))}` : "";
  context.outbox.log({
    level: runs.short > 1 || hasCrashed ? "warning" : "info",
    code: hasCrashed ? "GUEST_CRASHED" : "GUEST_ENDED",
    guest: g.guest,
    text: `${g.guest} ${runs.ended} ${seconds(forMs)} after its start${again}`,
  });
}

/** After a watchdog reset the process continues but the guest reboots, so one run has crashed and the next begins. */
export function noteReset({ outbox }: ControllerContext, { guest, runs }: GuestState, now: Now): void {
  const forMs = now.bootMs - (runs.sinceMs ?? now.bootMs);
  countReset(runs, forMs, now);
  const text = `${guest} ${runs.ended} ${seconds(forMs)} after its start`;
  outbox.log({ level: "warning", code: "GUEST_CRASHED", guest, text });
}

/** Marks the claim if the promise requires a stop after a shutdown from inside. False if the guest is to restart. */
function stopItself(context: ControllerContext, g: GuestState): boolean {
  const [{ promise }, claim] = [g, ownedClaim(g)];
  if (claim === undefined || promise?.staysOff !== true || promise.mode !== "quorum" || promise.wanted === "down")
    return false;
  setClaim(context, g, { is: "owned", claim: { ...claim, stoppedItself: true } });
  return true;
}

/** Ties the saved memory to this claim. While the claim lasts, no other host has written to the disks. */
function noteSaved(context: ControllerContext, g: GuestState): void {
  const claim = ownedClaim(g);
  if (claim !== undefined) setClaim(context, g, { is: "owned", claim: { ...claim, saved: true } });
}

function clearClaimFlags(context: ControllerContext, g: GuestState, state: GuestObservation["state"]): void {
  const claim = ownedClaim(g);
  if (claim?.saved !== true && (claim?.pausedByHand !== true || state !== "running")) return;
  const { saved: _saved, pausedByHand, ...rest } = claim;
  const stays = state !== "running" && pausedByHand === true;
  setClaim(context, g, { is: "owned", claim: stays ? { ...rest, pausedByHand } : rest });
}

/** Ends an operator's or a job's pause. That of a previous run, for example, does not apply to a fresh boot. */
export function forgetPause(context: ControllerContext, g: GuestState): void {
  const claim = ownedClaim(g);
  if (claim === undefined || (claim.pausedByHand !== true && claim.pausedByJob === undefined)) return;
  const { pausedByHand: _manual, pausedByJob: _job, ...rest } = claim;
  setClaim(context, g, { is: "owned", claim: rest });
}

/** Neither the agent nor the dead-man stopped the guest. The dead-man stops nothing while the lease is valid. */
function endedByItself({ holder, holds }: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.claim.is !== "owned" || g.forced?.kind === "destroy" || g.stoppingSinceMs !== undefined) return false;
  if (g.action?.kind === "move" || holds.ofGuest(g.guest) !== undefined) return false;
  return g.action?.kind !== "start-paused" && holder.isSteady(now);
}

export function forgetFailures(g: GuestState): void {
  forgetCrashes(g.runs);
  forgetStartFailures(g);
}

/** After `berth retry` or a changed definition, earlier failures no longer predict the next start. */
export function retry(context: ControllerContext, g: GuestState, now: Now): void {
  forgetFailures(g);
  noteMovability(g, true);
  skipDiskDelay(g.runs, now);
  const isKept =
    g.claim.is === "owned" && g.observed?.cause === "crashed" && context.holds.ofGuest(g.guest) === undefined;
  if (isKept) force(context, g, "destroy", "it was preserved after a crash; retrying", now);
}

export function wasRestartedAfterFence({ runs }: GuestState): boolean {
  return runs.ended === endings.fenced;
}

export function runsText({ runs }: GuestState): string {
  return runs.short > 1 ? `it ${runs.ended} soon after each of its last ${runs.short} starts` : "";
}

export function seconds(ms: number): string {
  return `${Math.max(1, Math.round(ms / 1_000))} s`;
}

export function awaitsText({ takenFrom, lockedDisk }: GuestState, awaits: StartAwaits): string {
  if (awaits === "memory")
    return "its memory was saved to a file manually; `virsh restore` resumes it from there, `virsh start` boots it";
  const disk = lockedDisk === undefined ? "its disk" : `its disk ${lockedDisk.path}`;
  const end =
    lockedDisk?.isLeased === true && takenFrom !== undefined
      ? "when that host's lease on the NFS server ends, after 90 s by default"
      : "as soon as the lock is released";
  return `${disk} is still locked by ${takenFrom ?? "another process"}; it starts ${end}`;
}

/** Logs what a start waits for. Called once per wait, however often the start is retried. */
export function noteAwaits({ outbox }: ControllerContext, g: GuestState, awaits: StartAwaits): void {
  const code = awaits === "disk" ? "DISK_HELD" : "MEMORY_SAVED";
  outbox.log({ level: "warning", code, guest: g.guest, text: `${g.guest} waits: ${awaitsText(g, awaits)}` });
}
