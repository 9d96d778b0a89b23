/** What the ownership protocol knows about jobs, which `@berth/records` runs (protocol, step 25). */
import type { Guard } from "./guard.ts";
import type { GuestId, HostId } from "./types.ts";

/** Names one agent run of a host. Jobs store and send it, so its field names are fixed. */
export interface AgentRunId {
  readonly inc: number;
  readonly life: number;
  /** In a job: what guarded the host when the turn began. */
  readonly guard?: Guard | undefined;
}

/** Names a stretch of time during which this host has held its lease without a gap. */
export interface LeaseTerm {
  readonly run: AgentRunId;
  /** Counts the terms of the agent run. */
  readonly number: number;
}

/** Another host's turn at a job. It began under a lease, and ends with that lease's term. */
export interface RemoteTurn {
  readonly host: HostId;
  /** A boot time of this host at which the turn had already begun. */
  readonly knownMs: number;
  /** Undefined if release 0.4.0 has written or forwarded the job. */
  readonly run: AgentRunId | undefined;
  /** What the voters' `Host.endedRunOf` says about the host. */
  readonly endedRuns: readonly AgentRunId[];
}

/** The claim under which a job's step has begun. Jobs store and send it, so its field names are fixed. */
export interface SeenClaim {
  readonly host: HostId;
  readonly inc: number;
  readonly epoch: number;
}

export interface JobPause {
  readonly guest: GuestId;
  readonly job: string;
}

export type JobPauseEvent =
  /** The job is about to pause the guest. It may do so once `Host.jobPauses` lists the pause and the store has it. */
  | ({ readonly kind: "job-pause-begins" } & JobPause)
  /** `hasPaused`: whether the job has suspended the guest itself. @default unless an operator is known to have */
  | ({ readonly kind: "job-pause-ends"; readonly hasPaused?: boolean } & JobPause);

export function compareRuns(a: AgentRunId, b: AgentRunId): number {
  return a.inc - b.inc || a.life - b.life;
}
