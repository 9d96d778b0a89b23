import type { HostId } from "@berth/claims";
import { currentStep, type Job, stepTraits } from "./job.ts";

export interface RunnerFacts {
  /** The reachable hosts that run guests and jobs, in the same order on every host. */
  readonly candidates: readonly HostId[];
  /** The owner of the job's guest, if it has one. */
  readonly owner: HostId | undefined;
  /** The host that ran the guest last. */
  readonly home: HostId | undefined;
  /** Whether the lease of the job's host has expired, so that it has stopped working on the job. */
  readonly isRunnerLost: boolean;
}

/** Returns the host that continues an unfinished job. The guest's failover never waits for that. */
export function runnerOf(job: Job, { candidates, owner, home, isRunnerLost }: RunnerFacts): HostId {
  if (job.boundTo !== undefined) return job.boundTo;
  if (!isRunnerLost && job.waitsFor === undefined) return job.host;
  const guestHost = owner ?? home;
  if (guestHost !== undefined && candidates.includes(guestHost)) return guestHost;
  const kind = currentStep(job);
  // Until the guest has failed over, its process may return with a frozen file system or a copy in progress.
  const needsOwner = owner === job.host && kind !== undefined && !stepTraits[kind].runsAnywhere;
  return isRunnerLost && !needsOwner ? (candidates[0] ?? job.host) : job.host;
}
