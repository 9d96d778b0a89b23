/** The rules by which one host at a time performs a job's steps (protocol, step 25). */
export const jobRules = {
  /** A successor may have taken the job over during any gap in the lease, however short. */
  continuesTurn: (isSameLeaseTerm: boolean): boolean => isSameLeaseTerm,
  /** A job leaves a silent host only once that host can no longer perform a step. */
  takesOver: (mayRunStep: boolean): boolean => !mayRunStep,
  /** A block job runs in the guest's process, which needs neither an agent nor, if it is pinned, a lease. */
  awaitsGuestProcess: (mayExecute: boolean): boolean => mayExecute,
  /** Only the host that has the guest's process can end a pause, a freeze or a block job in it. */
  endsStep: (isProcessElsewhere: boolean): boolean => !isProcessElsewhere,
  /** A tool of an earlier attempt, or of an earlier agent run, may still be writing. */
  awaitsTools: (hasTools: boolean): boolean => hasTools,
  /** The dead-man ends the tools of jobs with the lease, because the agent may be unable to. */
  killsTools: (hasLeaseExpired: boolean): boolean => hasLeaseExpired,
  /** A standby reports its agent's end only when the tools of that agent's jobs are gone too. */
  reportsEnd: (hasTools: boolean): boolean => !hasTools,
  /** A voter that lacks the jobs of earlier configurations could let a host continue from an outdated version. */
  countsVote: (hasCaughtUp: boolean): boolean => hasCaughtUp,
  /** A job's pause may keep the guest from writing to a disk that no quorum has recorded yet. */
  keepsPause: (isJobPause: boolean): boolean => isJobPause,
};

export type JobRules = typeof jobRules;
