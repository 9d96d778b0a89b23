import type { HostId, JobRules, RunReason } from "@berth/claims";
import { currentStep, isExclusive, type Job, needsLease, stepTraits } from "./job.ts";

export interface GuestHosts {
  /** The reachable hosts that run guests and jobs, in the same order on every host. */
  readonly candidates: readonly HostId[];
  /** The owner of the job's guest, if it has one. */
  readonly owner: HostId | undefined;
  /** The host that ran the guest last. */
  readonly home: HostId | undefined;
}

export interface RunnerFacts extends GuestHosts {
  /** Whether the job's host does not respond, and can no longer perform a step. Otherwise it is between two turns. */
  readonly isRunnerLost: boolean;
  /** Why the job's host may still have the guest's process. */
  readonly process: RunReason | undefined;
}

/** Returns the host that continues an unfinished job. The guest's failover never waits for that. */
export function runnerOf(job: Job, facts: RunnerFacts, rules: JobRules): HostId {
  const { owner, home, isRunnerLost, process } = facts;
  if (job.boundTo !== undefined) return job.boundTo;
  if (!isRunnerLost && job.waitsFor === undefined) return job.host;
  if (isRunnerLost && needsLease(job) && rules.awaitsGuestProcess(mayExecute(job, process))) return job.host;
  const candidates = facts.candidates.filter((host) => !isRunnerLost || host !== job.host);
  const guestHost = owner ?? home;
  if (guestHost !== undefined && candidates.includes(guestHost)) return guestHost;
  const kind = currentStep(job);
  // Until the guest has failed over, its process may return with a frozen file system or a copy in progress.
  const needsOwner = owner === job.host && kind !== undefined && !stepTraits[kind].runsAnywhere;
  return isRunnerLost && !needsOwner ? (candidates[0] ?? job.host) : job.host;
}

/** A guest that needs no lease may stay with a dead host for long, so it delays only the steps that touch its disks. */
function mayExecute(job: Job, process: RunReason | undefined): boolean {
  if (process === "pin" || process === "unconfined" || process === "unguarded") return isExclusive(currentStep(job));
  return process !== undefined && process !== "unfenced";
}
