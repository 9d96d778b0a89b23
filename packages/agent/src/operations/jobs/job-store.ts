/** Keeps this host's copies of the fleet's jobs on disk, and in step with those of its peers. */
import { rm } from "node:fs/promises";
import type { HostId } from "@berth/claims";
import { isFinished } from "@berth/records/jobs/job";
import { JobJournal } from "@berth/records/jobs/job-journal";
import { JobReplica } from "@berth/records/jobs/job-replica";
import type { StartCheck } from "@berth/records/start/start-check";
import { conditionOf } from "@berth/runtime/agent-error";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { neededJobs } from "./created-files.ts";
import { jobPath, readJobs, writeDurably } from "./job-files.ts";
import type { JobRpc } from "./job-rpc.ts";
import type { GuestJob, JobProgress } from "./job-schema.ts";

interface Dependencies extends Pick<HostContext, "home" | "ownership" | "eventLog" | "policy"> {
  readonly startCheck: Pick<StartCheck, "recordOf">;
  readonly membership: Membership;
  readonly jobRpc: JobRpc;
}

export const listedMs = 86_400_000;
/** A job with a grant is remembered for as long as that is valid, so that nobody can use it twice. */
export const grantLifetimeMs = 7 * listedMs;

export class JobStore implements Service {
  readonly tickMs = 3_600_000;
  readonly replica: JobReplica<GuestJob>;
  readonly journal: JobJournal<GuestJob>;
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    const { home, ownership, eventLog, jobRpc } = deps;
    this.#deps = deps;
    const stored = readJobs(home.stateDir, (path) =>
      eventLog.write({
        level: "warning",
        code: "STATE_FILE_CORRUPT",
        text: `${path} cannot be read, so the peers' copy of that job applies`,
      }),
    );
    this.replica = new JobReplica(stored, (entry) =>
      taskOf(() => writeDurably(jobPath(home.stateDir, entry.job.id), JSON.stringify(entry))),
    );
    this.journal = new JobJournal({
      self: home.self,
      replica: this.replica,
      voters: () => ownership.standing().config.voters.map(({ host }) => host),
      peers: () => this.#peers,
      send: (host, job, promise) => taskOf(() => jobRpc.call(host, "vote", { job, promise }).catch(ignoreOlder)),
    });
    jobRpc.register({
      vote: (_from, { job, promise }) => promiseOf(this.replica.vote(job, promise)),
      unfinished: () => ({ ids: this.unfinished.map(({ id }) => id) }),
    });
  }

  get unfinished(): GuestJob[] {
    return this.replica.all().filter((job) => !isFinished(job));
  }

  /** Returns whether this is the job's current version. */
  async learn(job: GuestJob): Promise<boolean> {
    return (await promiseOf(this.replica.vote(job))).isAccepted;
  }

  /** Fetches a host's version of a job. Returns its progress if that host is working on it. */
  async fetch(host: HostId, id: string): Promise<JobProgress | undefined> {
    const { job, progress } = await this.#deps.jobRpc.call(host, "read", { id });
    if (job !== undefined && host !== this.#deps.home.self) await this.learn(job);
    return progress;
  }

  start(): void {
    for (const host of this.#peers) this.onPeerUp(host);
  }

  onPeerUp(host: HostId): void {
    this.#catchUp(host).catch(() => {});
  }

  tick(): void {
    this.#prune().catch(() => {});
  }

  get #peers(): HostId[] {
    const { membership, home } = this.#deps;
    return membership.members.members.flatMap(({ hostId, role }) =>
      role === "observer" || hostId === home.self ? [] : hostId,
    );
  }

  async #catchUp(host: HostId): Promise<void> {
    const { ids } = await this.#deps.jobRpc.call(host, "unfinished", {});
    for (const id of new Set([...ids, ...this.unfinished.map((job) => job.id)])) await this.fetch(host, id);
  }

  /** A job is forgotten only if no member has an unfinished copy, from which it would run again. */
  async #prune(): Promise<void> {
    const { jobRpc, home } = this.#deps;
    const isOld = ({ createdMs, grant, phase }: GuestJob) =>
      Date.now() - createdMs > (grant === undefined && phase !== "failed" ? listedMs : grantLifetimeMs);
    const needed = neededJobs(this.replica.all(), this.#deps);
    const old = this.replica.all().filter((job) => isFinished(job) && isOld(job) && !needed.has(job.id));
    if (old.length === 0) return;
    const answers = await Promise.all(
      this.#peers.map((host) => jobRpc.call(host, "unfinished", {}).catch(ignoreOlder)),
    );
    for (const { id } of old.filter((job) => !answers.some((answer) => answer?.ids.includes(job.id)))) {
      await rm(jobPath(home.stateDir, id), { force: true });
      this.replica.entries.delete(id);
    }
  }
}

function ignoreOlder(error: unknown): undefined {
  if (conditionOf(error) !== "CALL_UNKNOWN") throw error;
}
