/** Runs a job in the client, because the local agent is of release 0.3.0. Nothing stores or resumes such a job. */
import { isCommitted, isFinished } from "@berth/records/jobs/job";
import { immediately } from "@berth/records/task";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { FleetAccess } from "../fleet-access.ts";
import { type JobApi, planJob } from "../guest-commands/plan-job.ts";
import { EditPusher } from "./edit-pusher.ts";
import { errorOf, jobItem } from "./job-schema.ts";
import { JobTurn } from "./job-turn.ts";
import { olderTaskStep } from "./older-task-step.ts";
import { policySteps } from "./policy-steps.ts";
import { powerSteps } from "./power-steps.ts";

export function clientJobs(
  fleet: FleetAccess,
  operator: string,
  readConfig: () => Promise<BerthConfig>,
): JobApi & Disposable {
  let turn: JobTurn;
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
    const { job, progress } = turn;
    if (job.waitsFor === undefined || isFinished(job)) return jobItem(job, progress);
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
      turn = new JobTurn(
        { ...job, host },
        () => immediately(() => {}),
        ({ kind, task }) => (task ? olderTaskStep(fleet, host, task) : handlers[kind as keyof typeof handlers]),
      );
      void turn.run();
      return get();
    },
    cancel() {
      if (!isCommitted(turn.job)) turn.cancel();
      return get();
    },
    [Symbol.dispose]: () => turn?.end("the command has ended"),
  };
}
