/**
 * Writes jobs to a majority of the voters. Any two majorities share a voter, so a host that takes a job over learns of
 * every step that may have begun, its predecessor can begin no other, and two jobs cannot both get the same guest.
 * Only a job that changes nothing but the policy can begin without a majority, and only if no reachable host objects.
 */
import type { AgentRunId, Configuration, HostId } from "@berth/claims";
import { Refusal } from "../refusal.ts";
import { response, run, sleep, type Task, type Timers } from "../task.ts";
import { compareJobs, continuesAlone, isFinished, type Job, type JobBallot, needsQuorum } from "./job.ts";
import type { CountedVote, JobPeers } from "./job-peers.ts";
import type { JobReplica, JobVote } from "./job-replica.ts";
import type { JobVoter } from "./job-voter.ts";

export interface JournalPorts<J extends Job> {
  readonly self: HostId;
  readonly timers: Timers;
  readonly replica: JobReplica<J>;
  readonly voter: Pick<JobVoter<J>, "vote">;
  readonly peers: Pick<JobPeers<J>, "hosts" | "vote">;
  config(): Pick<Configuration, "number" | "voters">;
  /** Returns a job as it is stored. @default unchanged */
  stored?(job: J): J;
}

interface Tally<J extends Job> {
  readonly isChosen: boolean;
  readonly votes: readonly JobVote<J>[];
  /** The voters that have accepted but do not count yet, if they would complete the majority. */
  readonly behind: readonly HostId[];
}

/** After a change of voters, a write waits this long for them to catch up. */
const catchUp = { limitMs: 10_000, pollMs: 100 };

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
    const tally = yield* this.#store(job);
    if (tally.isChosen) return job;
    if (needsQuorum(job) || tally.votes.some(({ isAccepted }) => !isAccepted)) throw notStored(job, tally);
    const marked = { ...job, serial: job.serial + 1, withoutQuorum: true };
    yield* this.write(marked);
    return marked;
  }

  /** @throws JobNotStored; the errors of this host's disk */
  *write(job: J): Task {
    const tally = yield* this.#store(this.#ports.stored?.(job) ?? job);
    if (!tally.isChosen) throw notStored(job, tally);
  }

  /** Makes this host the runner of a job, and returns its newest version, which may be finished. @throws JobNotStored */
  *takeOver(known: J, agentRun?: AgentRunId): Task<J> {
    const { self: host, replica } = this.#ports;
    const round = 1 + Math.max(replica.entries.get(known.id)?.promised.round ?? 0, this.#rounds.get(known.id) ?? 0);
    const { isChosen, votes, behind } = yield* this.#collect(known, { round, host });
    const newest = votes.reduce((best, { job }) => (compareJobs(job, best) > 0 ? job : best), known);
    if (!isChosen) {
      yield* replica.vote(newest);
      this.#rounds.set(known.id, Math.max(...votes.map(({ promised }) => promised.round)));
      throw behind.length > 0 ? votersBehind(behind) : new JobNotStored("no quorum has let this host continue the job");
    }
    this.#rounds.delete(known.id);
    const job = isFinished(newest) ? newest : { ...newest, round, host, run: agentRun, serial: newest.serial + 1 };
    yield* this.write(job);
    return job;
  }

  *#store(job: J): Task<Tally<J>> {
    const { timers } = this.#ports;
    for (const endMs = timers.nowMs() + catchUp.limitMs; ; yield* sleep(timers, catchUp.pollMs)) {
      const tally = yield* this.#collect(job, undefined);
      if (tally.isChosen || tally.behind.length === 0 || timers.nowMs() >= endMs) return tally;
    }
  }

  *#collect(job: J, promise: JobBallot | undefined): Task<Tally<J>> {
    const { self, voter, peers, config } = this.#ports;
    const own = yield* voter.vote(job, promise);
    if (!own.isAccepted) return { isChosen: false, votes: [own], behind: [] };
    const [{ number, voters }, hosts] = [config(), peers.hosts()];
    const answers = new Map<HostId, CountedVote<J>>([[self, own]]);
    const count = { pending: hosts.length, isOver: false };
    return yield* response((respond) => {
      const judge = () => {
        const votes = [...answers.values()];
        const isUnopposed = count.pending === 0 && votes.every(({ isAccepted }) => isAccepted);
        const accepting = voters.map(({ host }) => host).filter((host) => answers.get(host)?.isAccepted);
        const behind = accepting.filter((host) => answers.get(host)?.countsIn !== number);
        const isMajority = (size: number) => 2 * size > voters.length;
        const isChosen = isMajority(accepting.length - behind.length) || (isUnopposed && continuesAlone(job, self));
        if (count.isOver || (!isChosen && count.pending > 0)) return;
        count.isOver = true;
        respond({ isChosen, votes, behind: isMajority(accepting.length) ? behind : [] });
      };
      for (const host of hosts)
        run(peers.vote(host, job, promise), (outcome) => {
          count.pending -= 1;
          if (outcome.ok) answers.set(host, outcome.value);
          judge();
        });
      judge();
    });
  }
}

function votersBehind(hosts: readonly HostId[]): JobNotStored {
  return new JobNotStored(
    `the voters on ${hosts.join(" and ")} have yet to copy the fleet's jobs; bring back or remove the hosts that \`berth status\` lists as down`,
  );
}

function notStored(job: Job, { votes, behind }: Tally<Job>): JobNotStored {
  const other = votes.find(({ isAccepted }) => !isAccepted)?.job;
  if (other === undefined && behind.length > 0) return votersBehind(behind);
  if (other === undefined) return new JobNotStored("no quorum has stored the job; see `berth status`");
  if (other.id === job.id) return new JobNotStored("another host has taken the job over");
  return new JobConflict(`another command is still working on ${other.guests.join(" and ")}; see \`berth get jobs\``);
}
