/**
 * Decides whether this host's copies of jobs count as votes (protocol, step 25). A voter counts in a configuration only
 * once it has copied every job version that an earlier one may have chosen. The change of voters does not wait for that.
 */
import { type Configuration, type DurableRecord, type Host, type HostId, type JobRules, majority } from "@berth/claims";
import { Refusal } from "../refusal.ts";
import { attempt, run, type Task } from "../task.ts";
import { isFinished, isProposal, type Job, type JobBallot } from "./job.ts";
import type { CaughtUp, CountedVote, JobListing, JobPeers } from "./job-peers.ts";
import type { JobReplica } from "./job-replica.ts";

/** Stored, so its field names are fixed. */
export interface VoterRecord {
  readonly version: 1;
  readonly caughtUp?: CaughtUp | undefined;
  /** A job's file could not be read, so this host may have forgotten a vote. */
  readonly hasLostJobs?: true | undefined;
}

export interface VoterPorts<J extends Job> {
  readonly self: HostId;
  readonly rules: JobRules;
  readonly replica: JobReplica<J>;
  readonly peers: JobPeers<J>;
  summary(): Pick<ReturnType<Host["summary"]>, "config" | "voter">;
  persist(record: VoterRecord): Task;
}

/** The progress of the copy for one configuration. */
interface Copy {
  readonly config: Configuration;
  /** The hosts whose jobs have been copied, with what each had caught up with before. */
  readonly sources: Map<HostId, CaughtUp | undefined>;
  readonly failed: Set<HostId>;
  readonly pending: Set<HostId>;
  isStoring: boolean;
}

const idsPerPage = 500;

/**
 * Returns the record of a host that has none. An active voter has then founded the fleet or voted under release 0.4.0.
 * @param durable the protocol's store as the agent found it, before any change of voters can have reached it
 */
export function firstVoterRecord(durable: readonly DurableRecord[], founding: Configuration): VoterRecord {
  const stored = durable.find((record) => record.kind === "config")?.value;
  const { number, voters } = stored !== undefined && stored.number > founding.number ? stored : founding;
  const isActive = durable.some((record) => record.kind === "voter-active" && record.value.cfg === number);
  return isActive ? { version: 1, caughtUp: { number, voters } } : { version: 1 };
}

export class JobVoter<J extends Job> {
  readonly #ports: VoterPorts<J>;
  #record: VoterRecord;
  #copy: Copy | undefined;

  constructor(ports: VoterPorts<J>, record: VoterRecord) {
    this.#ports = ports;
    this.#record = record;
  }

  /** The configuration is read after the write. So a vote that counts in an old one precedes any copy for a new one. */
  *vote(job: J, promise?: JobBallot): Task<CountedVote<J>> {
    const vote = yield* this.#ports.replica.vote(job, promise);
    const { config, voter } = this.#ports.summary();
    const counts = voter?.active === true && this.#ports.rules.countsVote(this.#hasCaughtUp(config));
    if (!counts) this.catchUp();
    return { ...vote, countsIn: counts ? config.number : 0 };
  }

  list(afterId: string): JobListing {
    const ids = [...this.#ports.replica.entries.keys()].filter((id) => id > afterId).sort();
    const { number: config } = this.#ports.summary().config;
    return { config, caughtUp: this.#record.caughtUp, ids: ids.slice(0, idsPerPage), hasMore: ids.length > idsPerPage };
  }

  /** Begins or continues the copy, if this host is a voter that needs one. */
  catchUp(): void {
    const { self, peers } = this.#ports;
    const { config } = this.#ports.summary();
    if (this.#hasCaughtUp(config) || !config.voters.some(({ host }) => host === self)) {
      this.#copy = undefined;
      return;
    }
    if (this.#copy?.config.number !== config.number) {
      const sources = new Map([[self, this.#record.caughtUp]]);
      this.#copy = { config, sources, failed: new Set(), pending: new Set(), isStoring: false };
    }
    const copy = this.#copy;
    for (const host of peers.hosts()) {
      if (copy.sources.has(host) || copy.pending.has(host)) continue;
      copy.pending.add(host);
      run(this.#copyFrom(host, config), (outcome) => {
        copy.pending.delete(host);
        if (outcome.ok) copy.sources.set(host, outcome.value);
        if (outcome.ok) copy.failed.delete(host);
        else copy.failed.add(host);
        run(this.#finish(copy));
      });
    }
    run(this.#finish(copy));
  }

  #hasCaughtUp({ number }: Configuration): boolean {
    return this.#record.caughtUp?.number === number;
  }

  /** Finished jobs are copied too. Without them, a host with an old copy could run such a job again. */
  *#copyFrom(host: HostId, config: Configuration): Task<CaughtUp | undefined> {
    const { peers } = this.#ports;
    const first = yield* peers.list(host, "");
    if (first.config < config.number) throw new Refusal(`${host} still votes in an earlier configuration`);
    for (let page: JobListing | undefined = first; page !== undefined; ) {
      yield* this.#copyJobs(host, page.ids);
      page = page.hasMore ? yield* peers.list(host, page.ids.at(-1) ?? "") : undefined;
    }
    return first.caughtUp;
  }

  *#copyJobs(host: HostId, ids: readonly string[]): Task {
    const { peers, replica } = this.#ports;
    for (const id of ids) {
      const held = replica.get(id);
      if (held !== undefined && isFinished(held) && !isProposal(held)) continue;
      const { job, promised } = yield* peers.read(host, id);
      if (job !== undefined) yield* replica.merge({ job, promised: promised ?? job });
    }
  }

  /** After a failed write, the next call of `catchUp` tries again. */
  *#finish(copy: Copy): Task {
    if (copy !== this.#copy || copy.isStoring || !this.#isComplete(copy)) return;
    const { number, voters } = copy.config;
    const record: VoterRecord = { version: 1, caughtUp: { number, voters } };
    copy.isStoring = true;
    if ((yield* attempt(this.#ports.persist(record))).ok) this.#record = record;
    copy.isStoring = false;
  }

  #isComplete({ config, sources, failed }: Copy): boolean {
    const { number, previous, reset } = config;
    // A host stores each of its writes first, so all members together have every version that matters.
    const missing = this.#ports.peers.hosts().filter((host) => !sources.has(host));
    // A reset of the quorum keeps what the survivors have.
    if (missing.every((host) => reset !== undefined && failed.has(host))) return true;
    if (this.#record.hasLostJobs === true) return false;
    const newest = [...sources.values()].reduce((a, b) => ((b?.number ?? 0) > (a?.number ?? 0) ? b : a));
    if (newest === undefined || newest.number >= number) return newest !== undefined;
    // If none of a majority of the previous voters has caught up, nothing was chosen in their configuration.
    const covers = ({ voters }: CaughtUp) =>
      voters.filter(({ host, voter }) => sources.get(host)?.voters.some((each) => each.voter === voter)).length >=
      majority(voters.length);
    return previous !== undefined && newest.number >= previous.number - 1 && covers(previous) && covers(newest);
  }
}
