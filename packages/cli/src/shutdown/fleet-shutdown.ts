import type { Plan } from "@berth/agent/operations/check-request";
import { formatCount } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { type Command, Option } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList, addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { exitCodes } from "../core/exit-code.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { awaitShutdown } from "../waiting/shutdown.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { reportForcedGuests } from "./forced-guests.ts";
import { requireRealHost, switchHost } from "./systemctl.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly within?: string;
  readonly poweroff?: true;
  readonly dryRun?: true;
  readonly cancel?: true;
  readonly operator?: string;
}

const withinMaxSeconds = 6 * 3_600;

export function defineShutdownCommand(fleet: Command, session: Session): void {
  const command = fleet
    .command("shutdown")
    .summary("shut down every guest of the fleet, as before a power failure")
    .description("Shuts every guest down on its host, in reverse start order, until a host boots again.")
    .option("--within <period>", "power off the guests that still run after this period")
    .option("--poweroff", "then power off all hosts")
    .option("-n, --dry-run", "only show the order in which the guests would stop")
    .addOption(
      new Option("--cancel", "end the shutdown, and start the guests again").conflicts([
        "within",
        "poweroff",
        "dryRun",
      ]),
    );
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command))))
    .addHelpText("after", help)
    .action((options: Options) => (options.cancel ? cancel(options, session) : run(options, session)));
}

async function run(options: Options, session: Session): Promise<void> {
  const seconds = options.within === undefined ? undefined : parsePeriod("--within", options.within);
  if (seconds !== undefined && (seconds < 1 || seconds > withinMaxSeconds))
    throw new CliError("USAGE", `--within: "${options.within}" is not between 1s and 6h`);
  if (options.poweroff !== true || options.dryRun) return shutDown(seconds, options, session);
  await requireRealHost(options, session);
  try {
    await shutDown(seconds, options, session);
  } catch (error) {
    // A UPS cuts the power whatever this command reports, so only an operator's decision keeps the host on.
    const isDecision = error instanceof CliError && ["REFUSED", "NOT_DONE_YET"].includes(error.code);
    if (isDecision || (session.terminal.prompter !== undefined && options.yes !== true)) throw error;
    session.note(`warning: ${reasonOf(error)}`, "yellow");
    session.exitCode = exitCodes.error;
  }
  session.note("This host powers off.");
  switchHost("poweroff", session);
}

async function shutDown(seconds: number | undefined, options: Options, session: Session): Promise<void> {
  const client = await connect(options, session);
  const { poweroff = false, operator = requesterName(session) } = options;
  const command = { kind: "shutdown", within_seconds: seconds, poweroff, operator } as const;
  const { plan, send } = await prepare(client, { command, operator });
  const { fleet, asSeenBy, stopping = [], left_out = [] } = plan;
  if (left_out.length > 0) session.note(`Not waited for, because unreachable: ${abbreviateList(left_out)}.`);
  if (options.dryRun)
    return session.list(stoppingView, stopping, { output: options.output, headers: true }, { asSeenBy });
  const then = poweroff ? ", and all hosts will power off" : "";
  await confirmAction(
    [`${formatCount(stopping.length, "guest")} of fleet ${fleet} will shut down${then}.`],
    options,
    session,
  );
  const sinceMs = session.terminal.nowMs();
  await send();
  const shutdown = await awaitShutdown(client, session);
  if (shutdown === undefined) throw new CliError("NOT_DONE_YET", "the shutdown was canceled, or a host has booted");
  const active = (await client.list("guests")).items.filter(
    (copy) => copy.protected && ["running", "paused"].includes(copy.state),
  );
  const left = [...new Set([...shutdown.guests, ...active.map(({ name }) => name)])];
  if (left.length > 0)
    throw new CliError("SHUTDOWN_FAILED", `${abbreviateList(left)} could not be shut down`, {
      remedy: "`berth explain guest/NAME` shows why.",
    });
  session.note("The guests are off. They start when a host boots, or after `berth fleet shutdown --cancel`.");
  const guests = stopping.map(({ guest }) => guest);
  // The shutdown has succeeded even if the agent is gone by now, as when its host powers off.
  const forced = await reportForcedGuests(client, guests, sinceMs, session);
  const details = { guests, forced, left_out, poweroff, operator };
  await printOutcomes(
    [{ act: "fleet shutdown", target: `fleet/${fleet}`, outcome: "done", details }],
    options,
    session,
    asSeenBy,
  );
}

async function cancel(options: Options, session: Session): Promise<void> {
  const client = await connect(options, session);
  const { operator = requesterName(session) } = options;
  const { plan, send } = await prepare(client, { command: { kind: "cancel-shutdown", operator }, operator });
  await send();
  const poll = async (): Promise<Progress> =>
    (await client.holds()).hosts.some(({ host, settled }) => host === plan.host && settled)
      ? { done: true }
      : { done: false, left: "no quorum has recorded it yet" };
  await waitUntil({ poll, timeoutSeconds: 30, what: "the cancellation", quiet: true }, session);
  session.note(plan.unchanged ? "The fleet is not shut down." : "The shutdown is canceled: the guests start again.");
  const outcome = plan.unchanged ? "unchanged" : "done";
  await printOutcomes(
    [{ act: "fleet shutdown --cancel", target: `fleet/${plan.fleet}`, outcome, details: { operator } }],
    options,
    session,
    plan.asSeenBy,
  );
}

const stoppingView: ListView<NonNullable<Plan["stopping"]>[number]> = {
  kind: "ShutdownPlan",
  columns: [
    { title: "STEP", cell: ({ step }) => String(step) },
    { title: "GUEST", cell: ({ guest }) => guest },
    { title: "HOST", cell: ({ host }) => host },
  ],
  name: ({ guest }) => `guest/${guest}`,
  json: (item) => item,
};

const help = `
Nothing migrates, and no host powers off before the last guest is off. Several hosts may run the command at once. In a
script, --poweroff powers this host off even if the fleet cannot be shut down, for example without a quorum.
`;
