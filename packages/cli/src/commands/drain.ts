import { AgentError } from "@berth/runtime/agent-error";
import { type Command, Option } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { migrationSecondsAtShutdown } from "../core/host-config.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { guestsWithDataOnlyOn } from "../guests/local-data.ts";
import { addMoveOptions, type MoveOptions, tuningOf } from "../migration/move-options.ts";
import { showPlans } from "../migration/plan-moves.ts";
import { addOutcomeOption, type CommandOutcome, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { awaitDrain } from "../waiting/moves.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions, MoveOptions {
  readonly bootAfter?: string;
  readonly wait?: boolean;
  readonly timeout: string;
  readonly anyway?: true;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("[host]", "the host to drain (default: this host)")
    .option("--wait", "show progress until the host owns no guest")
    .option("--no-wait", "return at once (default)")
    .option("--timeout <period>", "how long --wait waits", "10m")
    .option(
      "--boot-after <period>",
      "restart guests that have not migrated within this period; at_shutdown: as configured",
    )
    .option("--anyway", "drain even if a guest has no other host and will be down")
    .addOption(new Option("--force", "same as --anyway").implies({ anyway: true }));
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(addMoveOptions(command)))))
    .addHelpText("after", help)
    .action((host: string | undefined, options: Options) => drain(host, options, session));
}

async function drain(named: string | undefined, options: Options, session: Session): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const [tuning, bootAfter] = [tuningOf(options), await bootAfterOf(options, session)];
  const client = await connect(options, session);
  const { anyway, dryRun, operator: requester = requesterName(session) } = options;
  const migrate = { tuning, boot_after: bootAfter };
  const command = { kind: "drain", allow_stranded: anyway, skip_held: anyway, migrate } as const;
  const request = { host: named, operator: requester };
  // Stranded guests are allowed at first, so that the table can list them.
  const { plan } = await prepare(client, { ...request, command: { ...command, allow_stranded: true } });
  const { host, guests: names = [], moves: plans = [] } = plan;
  if (plan.quorum_loss !== undefined)
    session.note(
      `warning: ${plan.quorum_loss}. Keep it running, or the guests of the other hosts will pause.`,
      "yellow",
    );
  if (plan.unchanged) {
    session.note(`${host} is a witness: it has no guests to move.`);
    return printOutcomes([drained(host, "unchanged", null)], options, session, plan.asSeenBy);
  }
  if (dryRun && !(await client.list("hosts")).items.some(({ name, state }) => name === host && state === "up"))
    throw new AgentError(
      "AGENT_UNREACHABLE",
      `${host} cannot be reached from ${plan.asSeenBy}, so no drain can be planned`,
      {
        remedy: `see \`berth peers\`, or run the command on ${host} itself`,
      },
    );
  await showPlans(plans, options, session);
  const stranded = await guestsWithDataOnlyOn(host, client);
  if (stranded.length > 0)
    session.note(
      `warning: ${host} has the only data of ${stranded.join(", ")}. A drain does not move a guest that is off; start it first to move its disks.`,
      "yellow",
    );
  if (options.dryRun === true) return;
  const confirmed = { ...command, migrate: { ...migrate, confirmed: plans } };
  const { send, remoteOperator: operator } = await prepare(client, { ...request, command: confirmed });
  const idle = names.length === 0 ? " It owns no guest now." : "";
  await confirmAction(
    [`${host}${host === plan.asSeenBy ? ", this host," : ""} will move all its guests away and accept none.${idle}`],
    options,
    session,
  );
  await send();
  const undo = host === plan.asSeenBy ? "berth undrain" : `berth undrain ${host}`;
  session.note(`${host} is being drained: it moves its guests away and accepts none until \`${undo}\`.`);
  if (options.wait !== true) return printOutcomes([drained(host, "asked", operator)], options, session, plan.asSeenBy);
  await awaitDrain(
    client,
    host,
    plans,
    { progress: options.progress, timeoutSeconds: timeoutSeconds + (bootAfter ?? 0) },
    session,
  );
  session.note(`${host} no longer owns any guest.`);
  await printOutcomes([drained(host, "done", operator)], options, session, plan.asSeenBy);
}

/** Returns the seconds allowed for live migration, or undefined for no limit. */
async function bootAfterOf(options: Options, session: Session): Promise<number | undefined> {
  if (options.bootAfter === undefined) return undefined;
  return options.bootAfter === "at_shutdown"
    ? migrationSecondsAtShutdown(options, session)
    : parsePeriod("--boot-after", options.bootAfter);
}

function drained(host: string, outcome: CommandOutcome["outcome"], operator: string | null): CommandOutcome {
  return { act: "drain", target: `host/${host}`, outcome, details: { operator } };
}

const help = `
First shows how each guest will move: by live migration, or by a restart on the best other host. The host stays drained
across agent restarts. A guest that cannot move as planned stays, and \`berth status\` on its host shows why.
If a guest can run on no other host, the drain is refused (exit code 6). Voters and members can drain another host
over the fleet's network; both hosts audit the request.
`;
