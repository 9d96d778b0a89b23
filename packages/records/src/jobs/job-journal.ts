/**
 * Writes jobs to a majority of the voters. Any two majorities share a voter, so a host that takes a job over learns of
 * every step that may have begun, its predecessor can begin no other, and two jobs cannot both get the same guest.
 * Only a job that changes nothing but the policy can begin without a majority, and only if no reachable host objects.
 */
import type { HostId } from "@berth/claims";
import { Refusal } from "../refusal.ts";
import { response, run, type Task } from "../task.ts";
import { compareJobs, continuesAlone, isFinished, type Job, type JobBallot, needsQuorum } from "./job.ts";
import type { JobReplica, JobVote } from "./job-replica.ts";

export interface JournalPorts<J extends Job> {
  readonly self: HostId;
  readonly replica: JobReplica<J>;
  voters(): readonly HostId[];
  /** The other hosts that get a copy. */
  peers(): readonly HostId[];
  /** Undefined for a reachable host whose release has no jobs. Fails if the host does not respond. */
  send(host: HostId, job: J, promise: JobBallot | undefined): Task<JobVote<J> | undefined>;
}

/** The host no longer runs the job, and must not act on it. */
export class JobNotStored extends Refusal {}

class JobConflict extends JobNotStored {
  readonly condition = "JOB_CONFLICT";
}

export class JobJournal<J extends Job> {
  readonly #ports: JournalPorts<J>;
  /** The highest round that a voter has reported for each job that this host has failed to take over. */
  readonly #rounds = new Map<string, number>();

  constructor(ports: JournalPorts<J>) {
    this.#ports = ports;
  }

  /** Stores a new job, and returns the version to run. @throws like {@link write} */
  *begin(job: J): Task<J> {
    const { isChosen, votes } = yield* this.#collect(job, undefined);
    if (isChosen) return job;
    if (needsQuorum(job) || votes.some(({ isAccepted }) => !isAccepted)) throw notStored(job, votes);
    const marked = { ...job, serial: job.serial + 1, withoutQuorum: true };
    yield* this.write(marked);
    return marked;
  }

  /** @throws JobNotStored; the errors of this host's disk */
  *write(job: J): Task {
    const { isChosen, votes } = yield* this.#collect(job, undefined);
    if (!isChosen) throw notStored(job, votes);
  }

  /** Makes this host the runner of a job, and returns its newest version, which may be finished. @throws JobNotStored */
  *takeOver(known: J): Task<J> {
    const { self: host, replica } = this.#ports;
    const round = 1 + Math.max(replica.entries.get(known.id)?.promised.round ?? 0, this.#rounds.get(known.id) ?? 0);
    const { isChosen, votes } = yield* this.#collect(known, { round, host });
    const newest = votes.reduce((best, { job }) => (compareJobs(job, best) > 0 ? job : best), known);
    if (!isChosen) {
      yield* replica.vote(newest);
      this.#rounds.set(known.id, Math.max(...votes.map(({ promised }) => promised.round)));
      throw new JobNotStored("no quorum has let this host continue the job");
    }
    this.#rounds.delete(known.id);
    const job = isFinished(newest) ? newest : { ...newest, round, host, serial: newest.serial + 1 };
    yield* this.write(job);
    return job;
  }

  /** Voters of an earlier release count only once all others have answered, so that commands work during an upgrade. */
  *#collect(job: J, promise: JobBallot | undefined): Task<{ isChosen: boolean; votes: readonly JobVote<J>[] }> {
    const ports = this.#ports;
    const own = yield* ports.replica.vote(job, promise);
    if (!own.isAccepted) return { isChosen: false, votes: [own] };
    const [voters, peers, votes] = [ports.voters(), ports.peers(), [own]];
    const count = { accepted: Number(voters.includes(ports.self)), older: 0, pending: peers.length, isOver: false };
    return yield* response((respond) => {
      const judge = () => {
        const isUnopposed = count.pending === 0 && votes.every(({ isAccepted }) => isAccepted);
        const hasMajority = 2 * (count.accepted + (isUnopposed ? count.older : 0)) > voters.length;
        const isChosen = hasMajority || (isUnopposed && continuesAlone(job, ports.self));
        if (count.isOver || (!isChosen && count.pending > 0)) return;
        count.isOver = true;
        respond({ isChosen, votes: [...votes] });
      };
      for (const host of peers)
        run(ports.send(host, job, promise), (outcome) => {
          count.pending -= 1;
          if (outcome.ok && outcome.value !== undefined) votes.push(outcome.value);
          if (outcome.ok && voters.includes(host)) {
            if (outcome.value === undefined) count.older += 1;
            else if (outcome.value.isAccepted) count.accepted += 1;
          }
          judge();
        });
      judge();
    });
  }
}

function notStored(job: Job, votes: readonly JobVote<Job>[]): JobNotStored {
  const other = votes.find(({ isAccepted }) => !isAccepted)?.job;
  if (other === undefined) return new JobNotStored("no quorum has stored the job; see `berth status`");
  if (other.id === job.id) return new JobNotStored("another host has taken the job over");
  return new JobConflict(`another command is still working on ${other.guests.join(" and ")}; see \`berth get jobs\``);
}
