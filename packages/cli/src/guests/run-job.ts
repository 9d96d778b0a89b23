/** The agent runs guest commands. The CLI shows the plan, has it confirmed, and follows the job. */
import { type GuestCommand, rowOf } from "@berth/agent/jobs/commands/command-table";
import type { JobPlan } from "@berth/agent/jobs/commands/job-plan";
import type { JobApi } from "@berth/agent/jobs/commands/plan-job";
import { RemoteGuest } from "@berth/agent/jobs/commands/remote-guest";
import { policyTokenPath } from "@berth/agent/store/jobs-path";
import { conditionOf } from "@berth/runtime/agent-error";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { connect } from "../core/agent-session.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { confirmPush, showPush } from "../policy/push-preview.ts";
import { catchUp, findSigner, type SignOptions } from "../policy/sign.ts";
import { awaitEffects } from "./await-effects.ts";
import { inTurn } from "./await-turn.ts";
import { asOwnError, fleetAccess } from "./fleet-access.ts";
import { followJob, noteSentence } from "./follow-job.ts";
import { withLocalInspection } from "./local-inspection.ts";

/** @param confirm called after the plan was shown, also in a dry run; it may refuse */
export function runJob(
  command: GuestCommand,
  options: SignOptions,
  session: Session,
  confirm?: (plan: JobPlan) => Promise<void>,
): Promise<JobPlan> {
  return inTurn(command, options, session, (checkInterrupt) =>
    planAndFollow(command, options, session, checkInterrupt, confirm),
  );
}

async function planAndFollow(
  command: GuestCommand,
  options: SignOptions,
  session: Session,
  checkInterrupt: () => void,
  confirm?: (plan: JobPlan) => Promise<void>,
): Promise<JobPlan> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const operator = options.operator ?? requesterName(session);
  const request = { command, operator, policy_token: await policyToken(command, options, session) };
  using cleanup = new DisposableStack();
  const readConfig = async () => (await readDaemonConfig(options, session)).config;
  const fleet = withLocalInspection(fleetAccess(client), readConfig);
  let jobs: JobApi = client.jobs;
  const plan = await jobs
    .plan(request)
    .catch(async (error: unknown) => {
      if (conditionOf(error) !== "ROUTE_UNKNOWN") throw error;
      const { clientJobs } = await import("@berth/agent/jobs/engine/client-jobs");
      jobs = cleanup.use(clientJobs(fleet, operator, readConfig));
      return jobs.plan(request);
    })
    .catch(asOwnError);
  const { id, host, paths, policy, effects } = plan;
  // An agent of release 0.4.0 leaves the checks to its client. Its plan has already tried the edit.
  const context = { fleet, id, readConfig, preview: async () => {} };
  const checked = plan.checked ? undefined : await rowOf(command).check?.(command, context).catch(asOwnError);
  for (const sentence of new Set([...(policy?.notes ?? []), ...(checked?.sentences ?? []), ...plan.sentences]))
    noteSentence(sentence, session);
  await confirm?.(plan);
  if (options.dryRun === true) {
    if (policy !== undefined) await showPush(policy, options, session);
    return plan;
  }
  if (plan.steps.length === 0) return plan;
  if (policy?.unchanged === false)
    await confirmPush(policy, command.kind === "new" ? options : { ...options, yes: true }, session);
  checkInterrupt();
  await followJob(jobs, { ...request, id, paths }, options, session).catch(asOwnError);
  if (effects.length > 0 && host !== null && "guest" in command && command.guest !== undefined)
    await awaitEffects(new RemoteGuest(command.guest, host, fleet), effects, timeoutSeconds, session).catch(asOwnError);
  return plan;
}

/** Returns root's token if the command needs it. For a change of policy, first checks that this host can sign. */
async function policyToken(command: GuestCommand, options: SignOptions, session: Session): Promise<string | undefined> {
  const { right } = rowOf(command);
  if (right === "socket") return undefined;
  if (right === "policy") {
    await findSigner(options, session);
    await catchUp(options, session);
  }
  return readOrUndefined(policyTokenPath(await stateDirOf(options, session)));
}
