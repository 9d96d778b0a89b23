/** Keeps this host's copies of the fleet's jobs on disk, and in step with those of its peers. */
import { rm } from "node:fs/promises";
import { type HostId, jobRules } from "@berth/claims";
import type { RecordStore } from "@berth/fleet/store/record-store";
import { isFinished } from "@berth/records/jobs/job";
import { fetchUnfinished } from "@berth/records/jobs/job-copies";
import { JobJournal } from "@berth/records/jobs/job-journal";
import type { JobPeers } from "@berth/records/jobs/job-peers";
import { JobReplica } from "@berth/records/jobs/job-replica";
import { firstVoterRecord, JobVoter } from "@berth/records/jobs/job-voter";
import type { StartCheck } from "@berth/records/start/start-check";
import { all, attempt, run } from "@berth/records/task";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import type { Service } from "../../core/service.ts";
import { promiseOf, realTimers, taskOf } from "../../core/tasks.ts";
import { finishedStep, neededJobs } from "./created-files.ts";
import type { jobCalls } from "./job-calls.ts";
import { jobPath, openJobFiles } from "./job-files.ts";
import { jobPeers } from "./job-peers.ts";
import type { GuestJob, JobProgress } from "./job-schema.ts";

interface Dependencies extends Pick<HostContext, "home" | "ownership" | "eventLog" | "policy" | "events"> {
  readonly store: Pick<RecordStore, "load">;
  readonly startCheck: Pick<StartCheck, "recordOf">;
  readonly membership: Membership;
  readonly rpc: Caller<typeof jobCalls>;
}

export const listedMs = 86_400_000;
/** A job with a grant is remembered for as long as that is valid, so that nobody can use it twice. */
export const grantLifetimeMs = 7 * listedMs;
const pruneEveryMs = 3_600_000;

export class JobStore implements Service {
  readonly self: HostId;
  readonly peers: JobPeers<GuestJob>;
  readonly replica: JobReplica<GuestJob>;
  readonly journal: JobJournal<GuestJob>;
  readonly #voter: JobVoter<GuestJob>;
  readonly #deps: Dependencies;
  #prunedMs = performance.now();

  constructor(deps: Dependencies) {
    const { home, store, membership, ownership, eventLog, rpc } = deps;
    const { self, stateDir } = home;
    const files = openJobFiles(
      stateDir,
      () => firstVoterRecord(store.load(), home.founding),
      (path) => {
        const text = `${path} cannot be read, so the peers' copies of the jobs apply`;
        eventLog.write({ level: "warning", code: "STATE_FILE_CORRUPT", text });
      },
    );
    this.#deps = deps;
    this.self = self;
    this.peers = jobPeers(self, membership, rpc);
    this.replica = new JobReplica(files.entries, (entry) =>
      taskOf(async () => {
        await files.ready();
        await writeFileAtomicallyAsync(jobPath(stateDir, entry.job.id), JSON.stringify(entry));
        // The replica has the entry only once this has returned.
        setImmediate(() => deps.events.emit("job-changed", entry.job.guests[0] ?? ""));
      }),
    );
    const ports = { self, replica: this.replica, peers: this.peers };
    this.#voter = new JobVoter(
      {
        ...ports,
        rules: jobRules,
        summary: () => ownership.standing(),
        persist: (record) => taskOf(() => files.writeVoter(record)),
      },
      files.voter,
    );
    this.journal = new JobJournal({
      ...ports,
      timers: realTimers,
      voter: this.#voter,
      config: () => ownership.standing().config,
      stored: (job) => (isFinished(job) ? { ...job, steps: job.steps.map(finishedStep) } : job),
    });
    rpc.register({
      vote: (_from, { job, promise }) => promiseOf(this.#voter.vote(job, promise)),
      unfinished: () => ({ ids: this.unfinished.map(({ id }) => id) }),
      list: (_from, { afterId }) => this.#voter.list(afterId),
    });
  }

  get unfinished(): GuestJob[] {
    return this.replica.unfinished;
  }

  /** Returns whether this is the job's current version. */
  async learn(job: GuestJob): Promise<boolean> {
    return (await promiseOf(this.replica.vote(job))).isAccepted;
  }

  /** Fetches a host's version of a job. Returns its progress if that host is working on it. */
  async fetch(host: HostId, id: string): Promise<JobProgress | undefined> {
    const { job, progress } = await this.#deps.rpc.call(host, "read", { id });
    if (job !== undefined && host !== this.self) await this.learn(job);
    return progress;
  }

  start(): void {
    for (const host of this.peers.hosts()) this.onPeerUp(host);
  }

  onPeerUp(host: HostId): void {
    run(attempt(fetchUnfinished(this, host)));
  }

  tick(): void {
    this.#voter.catchUp();
    if (performance.now() - this.#prunedMs < pruneEveryMs) return;
    this.#prunedMs = performance.now();
    this.#prune().catch(() => {});
  }

  /** A job is forgotten only if no member has an unfinished copy, from which it would run again. */
  async #prune(): Promise<void> {
    const isOld = ({ createdMs, grant, phase }: GuestJob) =>
      Date.now() - createdMs > (grant === undefined && phase !== "failed" ? listedMs : grantLifetimeMs);
    const needed = neededJobs(this.replica.all(), this.#deps);
    const old = this.replica.all().filter((job) => isFinished(job) && isOld(job) && !needed.has(job.id));
    if (old.length === 0) return;
    const open = await promiseOf(all(this.peers.hosts().map((host) => this.peers.unfinished(host))));
    for (const { id } of old.filter((job) => !open.some((ids) => ids.includes(job.id)))) {
      await rm(jobPath(this.#deps.home.stateDir, id), { force: true });
      this.replica.entries.delete(id);
    }
  }
}
