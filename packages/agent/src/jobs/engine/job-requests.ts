/** The single path for guest commands: authorize, validate, audit, and hand the job to the host that has the guest. */

import type { HostId } from "@berth/claims";
import { appendAuditAsync } from "@berth/fleet/membership/audit-trail";
import { isCommitted, isFinished } from "@berth/records/jobs/job";
import { AgentError } from "@berth/runtime/agent-error";
import {
  commandText,
  type GuestCommand,
  guestsOf,
  mayOnlyPush,
  rowOf,
  waitsForOtherJobs,
} from "../../commands/command-table.ts";
import { idIn } from "../../commands/confirmation.ts";
import type { FleetAccess } from "../../commands/fleet-access.ts";
import { authorizeTasks } from "../../commands/guest-tasks.ts";
import type { JobPlan } from "../../commands/job-plan.ts";
import { type JobApi, type JobRequest, planJob } from "../../commands/plan-job.ts";
import type { TaskDependencies } from "../../commands/shared/task-context.ts";
import { taskRowOf } from "../../commands/task-table.ts";
import type { Caller } from "../../core/rpc.ts";
import { promiseOf } from "../../core/tasks.ts";
import { checkJob, requireJobQuorum } from "../../operations/check-request.ts";
import { refuseDuringJob } from "../../operations/guest-checks.ts";
import { notFound, refusal } from "../../operations/host-checks.ts";
import { anonymous, type Operations } from "../../operations/operations.ts";
import { type JobItem, shortId } from "../../status/items/job-items.ts";
import { requireDeliverable, whyOutdated } from "../policy-edits/push-checks.ts";
import type { jobCalls } from "./job-calls.ts";
import type { JobEngine } from "./job-engine.ts";
import type { JobList } from "./job-list.ts";
import { type GuestJob, jobItem } from "./job-schema.ts";
import type { JobSigning } from "./job-signing.ts";
import type { JobStore } from "./job-store.ts";

interface Dependencies extends TaskDependencies {
  readonly fleet: FleetAccess;
  readonly operations: Pick<Operations, "audit" | "auditRefusal">;
  readonly rpc: TaskDependencies["rpc"] & Caller<typeof jobCalls>;
  readonly jobStore: JobStore;
  readonly jobList: JobList;
  readonly jobSigning: JobSigning;
  readonly jobEngine: JobEngine;
}

export class JobRequests implements JobApi {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
    deps.rpc.register({
      start: async (from, { job }) => ({ job: await this.accept(job, from) }),
      cancel: (from, { id }) => {
        const job = this.#find(id);
        if (from !== deps.home.self && from !== job.origin) authorizeTasks(deps, from);
        if (isCommitted(job) && !isFinished(job))
          throw refusal(
            `job ${shortId(job)} can no longer be undone, and continues`,
            "If it waits in vain, --force gives it up.",
          );
        deps.jobEngine.cancel(job.id);
        return {};
      },
    });
  }

  async plan(request: JobRequest): Promise<JobPlan> {
    return (await this.#plan(request, true)).plan;
  }

  async submit(request: JobRequest): Promise<JobItem> {
    const { home, rpc, jobStore } = this.#deps;
    const earlier = jobStore.replica.get(request.id ?? idIn(request.plan) ?? "");
    if (earlier !== undefined) {
      if (earlier.command === commandText(request.command)) return this.get(earlier.id);
      throw refusal(
        `that id belongs to \`berth ${earlier.command}\``,
        "Use the id from this command's dry run, or none.",
      );
    }
    const { plan, job } = await this.#plan(request);
    if (jobStore.replica.get(job.id) !== undefined) return this.get(job.id);
    const host = (job.steps.some(({ task }) => task !== undefined) && plan.host) || home.self;
    if (host !== home.self) await this.#audit(job, home.self, `ask ${host} to `);
    const { job: started } = await rpc.call(host, "start", { job });
    await jobStore.learn(started);
    return jobItem(started);
  }

  /** Runs a job on this host, once its audit entry is on disk. */
  accept(job: GuestJob, from: HostId): Promise<GuestJob> {
    const { fleet, home, jobEngine } = this.#deps;
    return this.#auditingRefusal(job.operator, job.command, from, async () => {
      if (from !== home.self) authorizeTasks(this.#deps, from);
      await this.#refresh(job.guests);
      this.#refuseDuringOthers(job.guests, job.id);
      checkJob(job, await fleet.snapshot());
      await this.#audit(job, from, "");
      return jobEngine.begin(job);
    });
  }

  get(id: string): Promise<JobItem> {
    return this.#deps.jobList.fresh(this.#find(id));
  }

  async cancel(id: string, { operator = anonymous, force = false }: Parameters<JobApi["cancel"]>[1]): Promise<JobItem> {
    const { home, rpc, jobStore, operations } = this.#deps;
    const { state } = await this.get(id);
    const job = this.#find(id);
    const act = `${force ? "give up" : "cancel"} job ${shortId(job)}: ${job.command}`;
    await this.#auditingRefusal(operator, act, home.self, async () => {
      if (job.origin !== home.self) authorizeTasks(this.#deps, home.self);
      if (state === "failed" || (force && state === "waiting")) {
        const failure = (state === "failed" && job.failure) || {
          code: "REFUSED",
          message: `${operator} has given the job up`,
        };
        await promiseOf(
          jobStore.journal.write({ ...job, serial: job.serial + 1, phase: "failed", failure, isDismissed: true }),
        );
      } else if (!isFinished(job)) await rpc.call(job.host, "cancel", { id: job.id });
    });
    operations.audit(act, operator);
    return this.get(job.id);
  }

  #plan(request: JobRequest, isDryRun = false): ReturnType<typeof planJob> {
    const { config, fleet, home, jobSigning } = this.#deps;
    const { operator = anonymous } = request;
    return this.#auditingRefusal(operator, commandText(request.command), home.self, async () => {
      const signer = await jobSigning.authorize(request.policy_token, rowOf(request.command).right);
      await this.#refresh(guestsOf(request.command));
      const command = this.#besideWaitingJob(request.command);
      const id = this.#sameDeletion(request)?.id ?? request.id ?? idIn(request.plan);
      if (!isDryRun || !waitsForOtherJobs(command)) this.#refuseDuringOthers(guestsOf(command), id);
      const snapshot = await fleet.snapshot();
      // Without a quorum, a job is accepted only where `berth policy edit` would succeed now.
      if (!mayOnlyPush(command) || whyOutdated(home.stateDir, snapshot) !== undefined) requireJobQuorum(snapshot);
      const { plan, job } = await planJob({ ...request, command, id, operator }, fleet, async () => config);
      checkJob(job, snapshot, plan.effects.length > 0);
      if (plan.policy === undefined) return { plan, job };
      requireDeliverable(plan.policy, signer);
      return { plan, job: signer === undefined ? { ...job, grant: jobSigning.grant(job) } : job };
    });
  }

  /** A waiting job must not block the repair that it waits for. */
  #besideWaitingJob(command: GuestCommand): GuestCommand {
    const [guest = ""] = guestsOf(command);
    const isBlocked = this.#deps.jobList.open.some(
      ({ guests, state }) => state === "waiting" && guests.includes(guest),
    );
    return isBlocked ? ((rowOf(command).besideWaitingJob?.(command) ?? command) as GuestCommand) : command;
  }

  #refuseDuringOthers(guests: readonly string[], id: string | undefined): void {
    const jobs = this.#deps.jobList.open;
    for (const guest of guests) refuseDuringJob(guest, { jobs }, (job) => job.id !== id);
  }

  /** Scripts repeat a deletion that has timed out. The repetition follows the job that is under way. */
  #sameDeletion({ command }: JobRequest): GuestJob | undefined {
    if (command.kind !== "delete") return undefined;
    return this.#deps.jobStore.unfinished.find(
      (job) => job.command === commandText(command) && job.steps.some(({ task }) => task) === (command.disks === true),
    );
  }

  /** A job that has just ended on another host must not count as a conflict. */
  async #refresh(guests: readonly string[]): Promise<void> {
    const { jobStore, jobList } = this.#deps;
    for (const job of jobStore.unfinished)
      if (job.guests.some((name) => guests.includes(name))) await jobList.fresh(job);
  }

  #find(id: string): GuestJob {
    const all = this.#deps.jobStore.replica.all();
    const [job, ...more] = all.filter((each) => id !== "" && each.id.startsWith(id));
    if (job === undefined) throw notFound(`the fleet has no job "${id}"`, id, all.map(shortId));
    if (more.length > 0)
      throw new AgentError("USAGE", `several jobs begin with "${id}"; \`berth get jobs\` lists them`);
    return job;
  }

  #auditingRefusal<Result>(operator: string, act: string, from: HostId, work: () => Promise<Result>): Promise<Result> {
    return work().catch((error: unknown) => {
      this.#deps.operations.auditRefusal({ operator, act }, from, error);
      throw error;
    });
  }

  #audit({ operator, command, steps, guests }: GuestJob, from: HostId, prefix: string): Promise<void> {
    const tasks = steps.flatMap(({ task }) => (task === undefined ? [] : taskRowOf(task).text(guests[0], task)));
    const entry = {
      at: new Date().toISOString(),
      operator,
      act: prefix + (tasks.join(", ") || command),
      reason: `requested on ${from}`,
    };
    return appendAuditAsync(this.#deps.home.stateDir, entry);
  }
}
