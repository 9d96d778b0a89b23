/**
 * An owned guest that is paused although the lease holds: by the hypervisor, by an operator, or by Berth itself. Only what Berth paused is resumed at
 * once. What an operator did stands; a guest whose disk failed is tried again, ever more slowly.
 */
import type { Now } from "../time.ts";
import type { GuestObservation } from "../types.ts";
import { force } from "./actions.ts";
import { ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import type { ControllerContext } from "./context.ts";
import { seconds } from "./runs.ts";
import { type GuestState, setPhase } from "./state.ts";

/** Before the first resume after an I/O error, and twice as long before each further one. */
const diskPauseMs = 5_000;
/** And no longer than this: when there is room again, the guest should go on soon. */
const diskPauseMaxMs = 30_000;
/** How often it looks whether the operator's command is through. */
const lookMs = 1_000;
/** A heartbeat that is so much younger than the pause was written after it. */
const heartbeatMs = 600;
/** A suspend that the agent's earlier life ordered, and that hung with the guest's QEMU, can still take effect so long after this life began. */
const earlierLifeMs = 55_000;
/** libvirt closes the job of an abandoned migration within this time. */
const migrationCleanupMs = 2_000;

/** Standing causes, in words. The hypervisor tells of the end of each by a change of state. */
const kept: Readonly<Partial<Record<NonNullable<GuestObservation["cause"]>, string>>> = {
  job: "paused by libvirt for a save, a snapshot or a migration; it resumes automatically",
  crashed: "crashed and preserved (on_crash=preserve); `berth retry` restarts it",
  watchdog: "paused by its own watchdog, as its definition specifies; `virsh resume` resumes it",
};

/** Whether it stays paused for now. Says why, and when it is looked at again. */
export function staysPaused(context: ControllerContext, g: GuestState, now: Now): boolean {
  const cause = g.observed?.cause;
  const isOurs = cause === "job" && isJobOver(g);
  const why = cause === undefined || isOurs ? undefined : kept[cause];
  if (why !== undefined) {
    if (cause !== "job" && g.reason !== why)
      note(context, g, cause === "crashed" ? "GUEST_CRASHED" : "GUEST_PAUSED", `${g.guest} is ${why}`);
    setPhase(g, "suspended", why);
    context.wakeGuest(g, now.bootMs + lookMs);
    return true;
  }
  if (cause === "io-error") return waitsForDisk(context, g, now);
  if (cause !== "halted") return isPausedByHand(context, g, now);
  endHalted(context, g, now);
  return true;
}

/**
 * libvirt keeps a migration as the reason of a pause until the next resume. That holds for a guest that was started paused from saved memory,
 * and for one that was suspended while a migration was being prepared, which libvirt does not resume when that is abandoned.
 */
function isJobOver({ runs: { runningMs, pausedMs, migrationEndedMs } }: GuestState): boolean {
  return runningMs === undefined || runningMs <= migrationEndedMs || pausedMs <= migrationEndedMs + migrationCleanupMs;
}

/** It can never go on, so it counts as a crash. In a hold it is left for the operator to look at. */
function endHalted(context: ControllerContext, g: GuestState, now: Now): void {
  const why = "halted by a KVM error; see its log in /var/log/libvirt/qemu";
  if (context.holds.ofGuest(g.guest) !== undefined) {
    setPhase(g, "suspended", `${why}; it restarts when the hold ends`);
    context.wakeGuest(g, now.bootMs + lookMs);
    return;
  }
  g.runs.failure = "halted";
  setPhase(g, "starting", why);
  force(context, g, "destroy", `it was ${why}`, now);
}

/** The resume that is begun now counts as a try. */
function waitsForDisk(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { runs } = g;
  if (runs.diskAgainMs === 0) {
    runs.diskAgainMs = now.bootMs + diskPauseMs;
    note(context, g, "GUEST_IO_ERROR", `${g.guest} is paused by an I/O error: no space, or its disk is unreachable`);
  }
  if (now.bootMs < runs.diskAgainMs) {
    const leftMs = runs.diskAgainMs - now.bootMs;
    setPhase(
      g,
      "suspended",
      `paused by an I/O error: no space, or its disk is unreachable; retrying in ${seconds(leftMs)}`,
    );
    context.wakeGuest(g, Math.min(runs.diskAgainMs, now.bootMs + lookMs));
    return true;
  }
  runs.diskTries += 1;
  runs.diskAgainMs = now.bootMs + Math.min(diskPauseMaxMs, diskPauseMs * 2 ** runs.diskTries);
  return false;
}

/** Seen running after the pause that followed its last resume: its disk is well again. */
export function noteDiskWell(context: ControllerContext, g: GuestState, now: Now): void {
  const { runs } = g;
  if (runs.diskAgainMs === 0) return;
  if (now.bootMs < runs.diskAgainMs) {
    context.wakeGuest(g, runs.diskAgainMs);
    return;
  }
  runs.diskAgainMs = 0;
  runs.diskTries = 0;
}

const byHand = "suspended manually; `virsh resume` resumes it";

/**
 * Only an operator is left: neither agent nor dead-man stopped it since it was last seen running. Written down with the claim, so that a later
 * pause of the dead-man, or another life of the agent, does not make it Berth's own.
 */
function isPausedByHand(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  const { runs } = g;
  const { deadManStoppedMs, deadManSeenMs, startedMs } = context.here;
  if (claim?.pausedByHand !== true) {
    if (claim === undefined || deadManStoppedMs === undefined || runs.runningMs === undefined) return false;
    const stoppedMs = Math.max(runs.suspendedMs, deadManStoppedMs);
    if (!context.rules.isPausedByHand(Math.max(stoppedMs, startedMs + earlierLifeMs), runs.runningMs)) {
      if (context.rules.isPausedByHand(stoppedMs, runs.runningMs)) noteGoesOn(context, g);
      return false;
    }
    if (deadManSeenMs < runs.pausedMs + heartbeatMs) {
      setPhase(g, "suspended", "paused, but not by the agent; checking whether the dead-man paused it");
      context.wakeGuest(g, now.bootMs + heartbeatMs / 2);
      return true;
    }
    setClaim(context, g, { is: "owned", claim: { ...claim, pausedByHand: true } });
    note(context, g, "GUEST_PAUSED", `${g.guest} is ${byHand}`);
  }
  setPhase(g, "suspended", byHand);
  return true;
}

/** It may have been an operator after all, who should know what became of his pause. */
function noteGoesOn(context: ControllerContext, g: GuestState): void {
  const why = `${g.guest} was paused within a minute of the agent's start, possibly by the previous agent run: resuming it`;
  if (g.reason !== why)
    note(context, g, "GUEST_RESUMED", `${why}; \`virsh suspend\` keeps it paused after that minute`);
  setPhase(g, "starting", why);
}

function note({ outbox }: ControllerContext, { guest }: GuestState, code: string, text: string): void {
  outbox.note({ level: "warning", code, guest, text });
}
