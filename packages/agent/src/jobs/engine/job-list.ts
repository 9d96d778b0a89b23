import { isFinished } from "@berth/records/jobs/job";
import type { HostContext } from "../../core/host-context.ts";
import { isUnderWay, type JobItem } from "../../status/items/job-items.ts";
import { type GuestJob, type JobProgress, jobItem } from "./job-schema.ts";
import { type JobStore, listedMs } from "./job-store.ts";

interface Dependencies extends Pick<HostContext, "network" | "home"> {
  readonly jobStore: JobStore;
}

/** The fleet's jobs as operators see them. */
export class JobList {
  readonly #deps: Dependencies;
  #fetched: readonly JobItem[] = [];
  #nextFetchMs = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** The jobs that are unfinished, or whose failure nobody has dealt with. Waits for no peer. */
  get open(): JobItem[] {
    const all = this.#deps.jobStore.replica.all();
    return all.filter((job) => isOpen(job, all)).map((job) => this.#itemOf(job));
  }

  /** The open jobs and those of the last day, oldest first. */
  recent(): Promise<JobItem[]> {
    return Promise.all(this.#recentJobs().map((job) => this.fresh(job)));
  }

  /** Like {@link recent}, but waits for no peer: the progress is what an earlier call has fetched. */
  known(): JobItem[] {
    if (performance.now() >= this.#nextFetchMs) {
      this.#nextFetchMs = Number.POSITIVE_INFINITY;
      void this.recent().then((items) => {
        this.#fetched = items.filter(isUnderWay);
        this.#nextFetchMs = performance.now() + 1_000;
      });
    }
    return this.#recentJobs()
      .map((job) => this.#itemOf(job))
      .map(
        (item) =>
          this.#fetched.find(({ id, step, state }) => id === item.id && step === item.step && state === item.state) ??
          item,
      );
  }

  #recentJobs(): GuestJob[] {
    const all = this.#deps.jobStore.replica.all();
    const jobs = all.filter((job) => isOpen(job, all) || Date.now() - job.createdMs < listedMs);
    return jobs.sort((a, b) => a.createdMs - b.createdMs);
  }

  /** Asks the job's host for its progress. */
  async fresh(job: GuestJob): Promise<JobItem> {
    const { jobStore } = this.#deps;
    const progress = isFinished(job) ? undefined : await jobStore.fetch(job.host, job.id).catch(() => undefined);
    return this.#itemOf(jobStore.replica.get(job.id) ?? job, progress);
  }

  #itemOf(job: GuestJob, progress?: JobProgress): JobItem {
    const { network, home } = this.#deps;
    const isReachable = () =>
      network.members().some(({ member, state }) => member.hostId === job.host && state === "up");
    if (isFinished(job) || job.host === home.self || isReachable()) return jobItem(job, progress);
    return jobItem({ ...job, waitsFor: `its host ${job.host} is unreachable` });
  }
}

function isOpen(job: GuestJob, all: readonly GuestJob[]): boolean {
  if (job.phase !== "failed") return !isFinished(job);
  const isRepetition = ({ command, createdMs, phase }: GuestJob) =>
    command === job.command && createdMs > job.createdMs && phase === "done";
  return job.isDismissed !== true && !all.some(isRepetition);
}
