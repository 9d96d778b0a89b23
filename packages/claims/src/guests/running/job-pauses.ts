/**
 * A job's pause is stored with the claim. So no later agent run takes it for its predecessor's and resumes the guest, or
 * for an operator's and keeps it. The job suspends the guest itself, and leaves the resume to the protocol, which
 * checks the lease and tells the dead-man (protocol, step 25).
 */
import type { JobPause, JobPauseEvent } from "../../base/job-types.ts";
import type { Now } from "../../base/time.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim } from "../state/claim.ts";
import { setPhase } from "../state/phase.ts";
import { noteSuspended } from "../state/runs.ts";
import { type GuestState, isActive } from "../state.ts";

/** A pause that cannot begin now is ignored, and the job asks again. */
export function onJobPause(context: ControllerContext, event: JobPauseEvent, now: Now): void {
  const g = context.all.get(event.guest);
  const claim = g && ownedClaim(g);
  if (g === undefined || claim === undefined) return;
  const { pausedByJob, ...unpaused } = claim;
  if (event.kind === "job-pause-begins") {
    if (pausedByJob === event.job || !isSettled(g)) return;
    setClaim(context, g, { is: "owned", claim: { ...claim, pausedByJob: event.job } });
  } else {
    if ((pausedByJob ?? event.job) !== event.job) return;
    const { pausedByHand, ...resumed } = unpaused;
    const hasPaused = event.hasPaused ?? pausedByHand !== true;
    if (hasPaused) noteSuspended(g.runs, now);
    setClaim(context, g, { is: "owned", claim: hasPaused ? resumed : unpaused });
  }
  context.touch(g);
}

/** A resume in flight would end the pause, and so would a migration or a shutdown in progress. */
function isSettled(g: GuestState): boolean {
  return g.action === undefined && !g.resumeInFlight && (g.phase === "running" || g.phase === "suspended");
}

export function jobPauses({ all }: ControllerContext): JobPause[] {
  const pauses: JobPause[] = [];
  for (const g of all.values()) {
    const job = ownedClaim(g)?.pausedByJob;
    if (job !== undefined) pauses.push({ guest: g.guest, job });
  }
  return pauses;
}

export function hasJobPause({ rules }: ControllerContext, g: GuestState): boolean {
  return rules.jobs.keepsPause(ownedClaim(g)?.pausedByJob !== undefined) && isActive(g);
}

/** Whether a job keeps the paused guest as it is. If so, sets its phase. */
export function staysPausedForJob(context: ControllerContext, g: GuestState): boolean {
  if (!hasJobPause(context, g)) return false;
  setPhase(g, "suspended", "paused by a job, which also resumes it; see `berth get jobs`");
  return true;
}
