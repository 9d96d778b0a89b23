import * as z from "zod";
import { rowOf } from "../commands/command-table.ts";
import { jobRequestSchema } from "../commands/plan-job.ts";
import { text } from "../operations/operation.ts";
import { envelope } from "../status/items/envelope.ts";
import { RefusedRequest } from "./api-failure.ts";
import { requireAllowed } from "./operator-rights.ts";
import { isRoot } from "./root-token.ts";
import { type Route, type RouteContext, route } from "./route.ts";

function jobsOf({ agent }: RouteContext) {
  if (agent.jobs === undefined)
    throw new RefusedRequest(404, "NOT_FOUND", "this agent runs no jobs", { condition: "ROUTE_UNKNOWN" });
  return agent.jobs;
}

export const jobRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/jobs",
    permission: "observer",
    summary: "unfinished jobs and those of the last day; waits up to 3 s for their hosts",
    responses: { 200: "JobList" },
    async handle(context) {
      const { self, members } = context.agent.rollout?.() ?? context.agent.snapshot();
      if (members.members.some(({ hostId, role }) => hostId === self && role === "observer"))
        throw new RefusedRequest(403, "NOT_AUTHORISED", `${self} is an observer, and is not told of jobs`, {
          remedy: "run it on a host whose role is voter or member",
        });
      return envelope("JobList", self, await jobsOf(context).list.recent());
    },
  }),
  route({
    method: "GET",
    path: "/v1/jobs/ID",
    permission: "observer",
    summary: "one job",
    responses: { 200: "Job" },
    handle: (context) => jobsOf(context).requests.get(context.name),
  }),
  route({
    method: "POST",
    path: "/v1/jobs",
    permission: "operator",
    summary: "a guest command; 202 with its job once that is stored, or the plan of a dry run",
    schema: jobRequestSchema,
    responses: { 200: "JobPlan", 202: "Job" },
    async handle(context, given) {
      requireAllowed(context, given.command);
      const { requests, signing } = jobsOf(context);
      const isTrusted = async () =>
        given.policy_token === undefined && rowOf(given.command).trustsRoot && isRoot(context);
      const isExempt = context.granted === "operator" || (await isTrusted());
      const request = isExempt ? { ...given, policy_token: signing.token } : given;
      if (request.dry_run === true) return requests.plan(request);
      context.response.statusCode = 202;
      return requests.submit(request);
    },
  }),
  route({
    method: "POST",
    path: "/v1/jobs/ID/cancel",
    permission: "admin",
    summary: "cancels a job where that is safe; `force` gives up a waiting job as it stands",
    schema: z.strictObject({ operator: text.optional(), force: z.boolean().optional() }),
    responses: { 200: "Job" },
    handle: (context, options) => jobsOf(context).requests.cancel(context.name, options),
  }),
];
