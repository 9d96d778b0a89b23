/** One host's copies of the fleet's jobs. It is the acceptor of a Paxos register for each job. */
import { type Task, TaskQueues } from "../task.ts";
import { compareBallots, compareJobs, isFinished, isProposal, type Job, type JobBallot } from "./job.ts";

export interface JobEntry<J extends Job> {
  readonly job: J;
  /** No write of a lower ballot is accepted. */
  readonly promised: JobBallot;
}

/** In a refusal, `job` is the version or the other job that stands in the way. */
export interface JobVote<J extends Job> extends JobEntry<J> {
  readonly isAccepted: boolean;
}

export class JobReplica<J extends Job> {
  readonly entries: Map<string, JobEntry<J>>;
  readonly #persist: (entry: JobEntry<J>) => Task;
  /** All writes share one queue, because a new job is checked against the others. */
  readonly #queue = new TaskQueues<"writes">();

  constructor(stored: readonly JobEntry<J>[], persist: (entry: JobEntry<J>) => Task) {
    this.entries = new Map(stored.map((entry) => [entry.job.id, entry]));
    this.#persist = persist;
  }

  get(id: string): J | undefined {
    return this.entries.get(id)?.job;
  }

  all(): J[] {
    return [...this.entries.values()].map(({ job }) => job);
  }

  get unfinished(): J[] {
    return this.all().filter((job) => !isFinished(job));
  }

  /** Adopts what another host has accepted and promised. */
  merge(entry: JobEntry<J>): Task {
    return this.#queue.inTurn("writes", this.#merge(entry));
  }

  /**
   * Keeps the newest version of a job. The vote accepts it unless a higher ballot was promised.
   * @param promise a ballot to promise as well, for a host that takes the job over
   */
  vote(job: J, promise?: JobBallot): Task<JobVote<J>> {
    return this.#queue.inTurn("writes", this.#vote(job, promise));
  }

  *#vote(job: J, promise: JobBallot | undefined): Task<JobVote<J>> {
    const held = this.entries.get(job.id);
    // A repeated write is checked again, because this host may have copied the rival since the first.
    const isNew = promise === undefined && job.serial === 1 && (held?.job.serial ?? 1) === 1;
    const rival = isNew ? this.#rivalOf(job) : undefined;
    if (rival !== undefined) return { ...rival, isAccepted: false };
    const newest = held === undefined || compareJobs(job, held.job) > 0 ? job : held.job;
    const { round, host } = promise ?? job;
    // A host that has missed a takeover or the job's start gets no promise, because it would interrupt the runner.
    const isInformed =
      compareBallots(job, newest) >= 0 && (promise !== undefined || !isProposal(job) || newest === job);
    const isHigher = held === undefined || (compareBallots({ round, host }, held.promised) > 0 && isInformed);
    const isAllowed = held === undefined || isFinished(job) || compareBallots(job, held.promised) >= 0;
    const entry = { job: newest, promised: isHigher ? { round, host } : held.promised };
    if (isHigher || newest !== held.job) {
      yield* this.#persist(entry);
      this.entries.set(job.id, entry);
    }
    return { ...entry, isAccepted: promise === undefined ? isAllowed && compareJobs(job, newest) === 0 : isHigher };
  }

  *#merge({ job, promised: { round, host } }: JobEntry<J>): Task {
    const held = this.entries.get(job.id);
    const newest = held === undefined || compareJobs(job, held.job) > 0 ? job : held.job;
    const isHigher = held === undefined || compareBallots({ round, host }, held.promised) > 0;
    if (!isHigher && newest === held.job) return;
    const entry = { job: newest, promised: isHigher ? { round, host } : held.promised };
    yield* this.#persist(entry);
    this.entries.set(job.id, entry);
  }

  #rivalOf({ id, guests }: J): JobEntry<J> | undefined {
    return [...this.entries.values()].find(
      ({ job }) => job.id !== id && !isFinished(job) && job.guests.some((guest) => guests.includes(guest)),
    );
  }
}
