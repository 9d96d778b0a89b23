/** Runs a job in the client, because the local agent is of release 0.3.0. Nothing stores or resumes such a job. */
import { jobRules } from "@berth/claims";
import { isCommitted, isFinished } from "@berth/records/jobs/job";
import { JobTurn as Turn, type TurnPorts } from "@berth/records/jobs/job-turn";
import { immediately } from "@berth/records/task";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { promiseOf, realTimers } from "../../core/tasks.ts";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { type JobApi, planJob } from "../commands/plan-job.ts";
import { EditPusher } from "./edit-pusher.ts";
import { errorOf, failureOf, type GuestJob, jobItem } from "./job-schema.ts";
import { JobTurn } from "./job-turn.ts";
import { olderTaskStep } from "./older-task-step.ts";
import { policySteps } from "./policy-steps.ts";
import { powerSteps } from "./power-steps.ts";

/** The agents perform the tasks, so the client needs no lease and starts no tools. */
const unsupervised: Omit<TurnPorts<GuestJob>, "self"> = {
  rules: jobRules,
  timers: realTimers,
  tools: { has: () => false, kill: () => {} },
  write: () => immediately(() => {}),
  whyOver: () => undefined,
  ownClaim: () => undefined,
  isProcessLeft: () => false,
  failureOf,
};

export function clientJobs(
  fleet: FleetAccess,
  operator: string,
  readConfig: () => Promise<BerthConfig>,
): JobApi & Disposable {
  let turn: Turn<GuestJob>;
  let steps: JobTurn;
  const pusher = async () => new EditPusher(await readConfig(), fleet);
  const handlers = {
    ...powerSteps(fleet),
    ...policySteps(fleet, {
      choose: async ({ origin }) => origin,
      push: async (_host, job) => (await pusher()).push(job),
      find: async (_host, job) => (await pusher()).find(job),
    }),
  };
  const get = async () => {
    const { job } = turn;
    if (job.waitsFor === undefined || isFinished(job)) return jobItem(job, steps.progress);
    throw errorOf({
      code: "OPERATION_FAILED",
      message: job.waitsFor,
      remedy: "Check `berth status`, and repeat the command.",
    });
  };
  return {
    get,
    plan: async (request) => (await planJob({ ...request, operator }, fleet, readConfig)).plan,
    async submit(request) {
      const { plan, job } = await planJob({ ...request, operator }, fleet, readConfig);
      const host = plan.host ?? job.origin;
      turn = new Turn({ ...unsupervised, self: host }, { ...job, host });
      steps = new JobTurn(turn, ({ kind, task }) =>
        task ? olderTaskStep(fleet, host, task) : handlers[kind as keyof typeof handlers],
      );
      void promiseOf(turn.run(steps.ports));
      return get();
    },
    cancel() {
      if (!isCommitted(turn.job)) turn.cancel();
      return get();
    },
    [Symbol.dispose]: () => turn?.end("the command has ended"),
  };
}
