import { isUnderWay, shortId } from "@berth/agent/status/items/job-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmLoss } from "../core/confirm.ts";
import { addOperatorOption, requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { asOwnError } from "../guests/fleet-access.ts";
import { cancelJob } from "../guests/follow-job.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, ConfirmOptions, OutcomeOptions {
  readonly force?: true;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<job>", "job/NAME or NAME, as in `berth get jobs`")
    .option("--force", "give up a waiting job, and leave its files as they are");
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command)))).action(
    (text: string, options: Options) => cancel(text.replace(/^job\//, ""), options, session).catch(asOwnError),
  );
}

async function cancel(id: string, options: Options, session: Session): Promise<void> {
  if (id === "") throw new CliError("USAGE", "name a job, as `berth get jobs` lists it");
  const { jobs } = await connect(options, session);
  const before = await jobs.get(id);
  const name = `job ${shortId(before)}, \`berth ${before.command}\`,`;
  const force = options.force === true && before.state === "waiting";
  if (force) {
    const risk =
      before.step === "revert-snapshot"
        ? ` The disks of ${before.guest} may be half reverted in directories beside their paths, and it then cannot start.`
        : "";
    await confirmLoss(
      [`The ${name} stays half done in its step ${before.step}. Nothing will finish it or remove its files.${risk}`],
      options,
      session,
    );
  }
  const job = await cancelJob(jobs, before.id, options.operator ?? requesterName(session), force, session);
  if (isUnderWay(job))
    throw new CliError("NOT_DONE_YET", `${name} cannot be canceled in its step ${job.step}, and continues`, {
      remedy: "See `berth get jobs`. If the job waits in vain, --force gives it up.",
    });
  if (job.state === "done") throw new CliError("REFUSED", `${name} is already done`);
  session.note(`The ${name} is ${job.state === "undone" ? "undone" : "given up"}.`);
  await printOutcomes(
    [{ act: "cancel", target: `job/${shortId(job)}`, outcome: "done", details: { state: job.state } }],
    options,
    session,
  );
}
