import { randomUUID } from "node:crypto";
import type { GuestId } from "@berth/claims";
import { shellWord } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { GuestTask, TaskPlan } from "../../guests/guest-calls.ts";
import type { CallRequest, CallResponse } from "../../migration/calls.ts";
import { taskText, withPlannedTask } from "./plan-task.ts";
import { type PlannedTask, refusal, type TaskDependencies } from "./task-context.ts";

interface Job {
  readonly id: string;
  readonly abort: AbortController;
  status: CallResponse<"followTask">;
}

/** Runs one task at a time for each guest that this host owns, or is the home of. */
export class TaskRunner {
  readonly #deps: TaskDependencies;
  readonly #jobs = new Map<GuestId, Job>();

  constructor(deps: TaskDependencies) {
    this.#deps = deps;
  }

  async plan(guest: GuestId, task: GuestTask): Promise<TaskPlan> {
    return withPlannedTask(this.#deps, { guest, task, jobId: randomUUID() }, ({ run: _, ...plan }) => plan);
  }

  /** Resolves once the task runs. @param beforeRun audits it */
  start(
    { guest, task, operator }: CallRequest<"startTask">,
    beforeRun: () => Promise<void>,
  ): Promise<CallResponse<"startTask">> {
    if (this.#jobs.get(guest)?.status.done === false)
      throw refusal(`another command is still working on the disks of ${guest}`);
    const job: Job = { id: randomUUID(), abort: new AbortController(), status: { done: false } };
    this.#jobs.set(guest, job);
    const started = Promise.withResolvers<CallResponse<"startTask">>();
    const work = async ({ run, ...plan }: PlannedTask) => {
      if (plan.needsStop) throw refusal(`${guest} is running; stop it first`);
      await beforeRun();
      started.resolve({ ...plan, id: job.id });
      await this.#run(guest, job, run, `${operator}: ${taskText(guest, task)}`);
    };
    withPlannedTask(this.#deps, { guest, task, jobId: job.id }, work).then(
      () => {
        job.status = { done: true };
      },
      (error: unknown) => {
        job.status = { done: true, failure: reasonOf(error) };
        started.reject(error);
      },
    );
    return started.promise;
  }

  follow({ guest, id, cancel }: CallRequest<"followTask">): Job["status"] {
    const job = this.#jobs.get(guest);
    if (job?.id !== id)
      throw refusal(
        `its agent no longer knows the task; \`berth events guest/${shellWord(guest)}\` may show how it ended`,
      );
    if (cancel) job.abort.abort(refusal("the command was interrupted"));
    return job.status;
  }

  stop(): void {
    for (const { abort } of this.#jobs.values()) abort.abort(refusal("the agent is stopping"));
  }

  async #run(guest: GuestId, job: Job, run: PlannedTask["run"], text: string): Promise<void> {
    const { eventLog } = this.#deps;
    try {
      await run({
        signal: job.abort.signal,
        onProgress(fraction) {
          job.status = { done: false, fraction };
        },
        warn: (warning) => eventLog.write({ level: "warning", code: "OPERATOR", guest, text: warning }),
        save: async () => {},
      });
      eventLog.write({ level: "info", code: "OPERATOR", guest, text });
    } catch (error) {
      eventLog.write({ level: "warning", code: "ACT_FAILED", guest, text: `${text} failed: ${reasonOf(error)}` });
      throw error;
    }
  }
}
