/** The agent runs guest commands. The CLI shows the plan, has it confirmed, and follows the job. */

import { type GuestCommand, guestsOf, rowOf } from "@berth/agent/commands/command-table";
import { confirmationSchema, idIn } from "@berth/agent/commands/confirmation";
import type { JobPlan } from "@berth/agent/commands/job-plan";
import { RemoteGuest } from "@berth/agent/commands/shared/remote-guest";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { conditionOf } from "@berth/runtime/agent-error";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { confirmPush, showPush } from "../policy/push-preview.ts";
import { catchUp, findSigner, type SignOptions } from "../policy/sign.ts";
import { awaitEffects } from "./await-effects.ts";
import { inTurn } from "./await-turn.ts";
import { asOwnError, fleetAccess } from "./fleet-access.ts";
import { followJob, noteSentence } from "./follow-job.ts";
import { noteResult } from "./job-result.ts";
import { requireValid } from "./option-errors.ts";

export interface JobOptions extends SignOptions {
  /** The token that a dry run has printed. */
  readonly plan?: string;
  /** Other guests' jobs follow, so a job that waits is left behind, and a dry run prints no token. */
  readonly isOneOfMany?: boolean;
}

/** A script has confirmed no particular plan, so it gets the new one if its plan changes before the job begins. */
const plansMax = 3;

/** @param confirm called after the plan was shown, also in a dry run; it may refuse */
export async function runJob(
  command: GuestCommand,
  options: JobOptions,
  session: Session,
  confirm?: (plan: JobPlan) => Promise<void>,
): Promise<JobPlan> {
  if (options.plan !== undefined)
    requireValid(confirmationSchema, options.plan, `--plan: "${options.plan}" is no token`, "Copy it from a dry run.");
  const isUnattended = options.plan === undefined && (options.yes === true || session.terminal.prompter === undefined);
  const plan = await inTurn(command, options, session, async (checkInterrupt) => {
    for (let plans = 1; ; plans += 1)
      try {
        return await planAndFollow(command, options, session, checkInterrupt, confirm);
      } catch (error) {
        const hasChanged = error instanceof CliError && conditionOf(error.cause) === "PLAN_CHANGED";
        if (!hasChanged || !isUnattended || plans === plansMax) throw error;
        session.note("The plan has changed meanwhile, and is made again.");
      }
  });
  if (options.dryRun !== true) await noteResult(command, options, session);
  return plan;
}

async function planAndFollow(
  command: GuestCommand,
  options: JobOptions,
  session: Session,
  checkInterrupt: () => void,
  confirm?: (plan: JobPlan) => Promise<void>,
): Promise<JobPlan> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const operator = options.operator ?? requesterName(session);
  const request = { command, operator, plan: options.plan, policy_token: await policyToken(command, options, session) };
  const earlier = options.plan && (await client.jobs.get(idIn(options.plan) ?? "").catch(() => undefined));
  if (earlier)
    throw new CliError(
      "REFUSED",
      `that plan was already used for \`berth ${earlier.command}\`, whose job is ${earlier.state}`,
      {
        remedy: "Make a new dry run to repeat the command.",
      },
    );
  const { jobs } = client;
  const plan = await jobs.plan(request).catch(asOwnError);
  const { id, host, paths, policy, effects, confirmation } = plan;
  for (const sentence of new Set([...(policy?.notes ?? []), ...plan.sentences])) noteSentence(sentence, session);
  await confirm?.(plan);
  if (options.dryRun === true) {
    if (policy !== undefined) await showPush(policy, options, session);
    if (confirmation && !options.isOneOfMany) session.note(`To do exactly this, add --plan ${confirmation}`);
    return plan;
  }
  if (plan.steps.length === 0) return plan;
  if (policy?.unchanged === false)
    await confirmPush(policy, command.kind === "new" ? options : { ...options, yes: true }, session);
  checkInterrupt();
  await followJob(jobs, { ...request, id, paths, plan: confirmation }, options, session).catch(asOwnError);
  if (plan.steps.join() === "policy" && policy === undefined && effects.length === 0) {
    const target = `guest/${guestsOf(command)[0]}`;
    await printOutcomes([{ act: command.kind, target, outcome: "unchanged" }], options, session);
  }
  if (effects.length > 0 && host !== null && "guest" in command && command.guest !== undefined)
    await awaitEffects(
      new RemoteGuest(command.guest, host, fleetAccess(client)),
      effects,
      timeoutSeconds,
      session,
    ).catch(asOwnError);
  return plan;
}

/** Returns root's token if the command needs it. For a change of policy, first checks that this host can sign. */
async function policyToken(command: GuestCommand, options: SignOptions, session: Session): Promise<string | undefined> {
  const { right } = rowOf(command);
  if (right === "socket") return undefined;
  const token = readOrUndefined(policyTokenPath(await stateDirOf(options, session)));
  // A user who may not read the token cannot read the keys either, and gets the agent's refusal.
  if (right === "policy" && token !== undefined) {
    await findSigner(options, session);
    await catchUp(options, session);
  }
  return token;
}
