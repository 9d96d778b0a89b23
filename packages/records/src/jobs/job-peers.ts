/** The calls between agents about jobs, as the pure code needs them. Each fails if the host does not respond. */
import type { AgentRunId, Configuration, HostId } from "@berth/claims";
import type { Task } from "../task.ts";
import type { Job, JobBallot } from "./job.ts";
import type { JobVote } from "./job-replica.ts";

/** The configuration for which a voter has all jobs. It is stored and sent, so its field names are fixed. */
export interface CaughtUp extends Pick<Configuration, "number" | "voters"> {}

export interface CountedVote<J extends Job> extends JobVote<J> {
  /** The number of the configuration in which the vote counts, or 0. */
  readonly countsIn: number;
}

export interface JobReading<J extends Job> {
  readonly job?: J | undefined;
  readonly promised?: JobBallot | undefined;
  /** False only if nothing on the host performs a step of the job, or will without a new ballot. */
  readonly mayBeWorking: boolean;
}

/** One page of the ids of all jobs that a host has, in their order. */
export interface JobListing {
  /** The number of the host's configuration. */
  readonly config: number;
  readonly caughtUp?: CaughtUp | undefined;
  readonly ids: readonly string[];
  readonly hasMore: boolean;
}

export interface JobPeers<J extends Job> {
  /** The other hosts that get a copy. */
  hosts(): readonly HostId[];
  vote(host: HostId, job: J, promise: JobBallot | undefined): Task<CountedVote<J>>;
  /** `host` may be this host. */
  read(host: HostId, id: string): Task<JobReading<J>>;
  unfinished(host: HostId): Task<readonly string[]>;
  list(host: HostId, afterId: string): Task<JobListing>;
  /** Returns what the voter's `Host.endedRunOf` says about `host`. The voter may be this host. */
  endedRun(voter: HostId, host: HostId): Task<AgentRunId | undefined>;
}
