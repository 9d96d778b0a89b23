import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/move/move-calls";
import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { CliError } from "../cli-error.ts";
import { addConfirmOption, type ConfirmOptions, confirmAct } from "../confirm.ts";
import { followMoves } from "../move/follow-moves.ts";
import { addMoveOptions, type MoveOptions, tuningOf } from "../move/move-options.ts";
import { moveView } from "../move/move-views.ts";
import { planMoves, showPlans, startMoves, unlessOlder } from "../move/plan-moves.ts";
import { addOperatorOption, askerName, prepare } from "../operation.ts";
import { parsePeriod } from "../period.ts";
import type { Session } from "../session.ts";
import { parseGuest } from "../thing-name.ts";

interface Options extends AgentOptions, ActOptions, ConfirmOptions, MoveOptions {
  readonly to?: string;
  readonly boot?: true;
  readonly cancel?: true;
  readonly wait: boolean;
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("[guest]", "guest/NAME, or its bare name (otherwise the fleet's moves are listed)")
    .option("--to <host>", "where to (otherwise the best other host)")
    .option("--boot", "where it cannot go live, shut it down and boot it there")
    .option("--cancel", "call its move off: it runs on where it is")
    .option("--no-wait", "return once the move is asked for")
    .option("--timeout <period>", "how long to wait; the move goes on", "1d");
  addAgentOptions(addActOption(addOperatorOption(addConfirmOption(addMoveOptions(command)))))
    .addHelpText("after", help)
    .action(async (text: string | undefined, options: Options) => {
      if (text === undefined && (options.cancel ?? options.to ?? options.boot) !== undefined)
        throw new CliError("USAGE", "which guest? `berth move` alone lists the moves");
      if (options.cancel && options.dryRun) throw new CliError("USAGE", "--cancel has no dry run");
      const client = await connect(options, session);
      if (text === undefined) return list(client, options, session);
      return (options.cancel === true ? cancel : move)(parseGuest(text), client, options, session);
    });
}

async function move(guest: string, client: AgentClient, options: Options, session: Session): Promise<void> {
  const [tuning, timeoutSeconds] = [tuningOf(options), parsePeriod("--timeout", options.timeout)];
  const { to, operator = askerName(session), progress } = options;
  const { host: from, asSeenBy } = (await prepare(client, { command: { kind: "plan-move", guest, to }, operator }))
    .plan;
  const plans = await planMoves(client, [{ guest, from, to }]);
  await showPlans(plans, options, session);
  if (options.dryRun === true) return;
  for (const plan of plans) refuseUnmeant(plan, options);
  await confirmAct([], options, session);
  await startMoves(client, plans, { tuning, operator });
  const [end] = options.wait ? await followMoves(client, plans, { progress, timeoutSeconds }, session) : [];
  if (!options.wait) session.note(`${from} is asked to move ${guest}: \`berth move\` shows how far it is.`);
  const details = { from, to: plans[0]?.to, how: plans[0]?.how, stale_disks: end?.stale_disks ?? [], operator };
  const outcome = options.wait ? "done" : "asked";
  await tellActs([{ act: "move", target: `guest/${guest}`, outcome, details }], options, session, asSeenBy);
}

function refuseUnmeant({ guest, how, reason }: MovePlan, { boot }: Options): void {
  if (how === "stay") throw new CliError("REFUSED", `${guest} cannot move: ${reason}`);
  if (how === "live" || boot === true) return;
  throw new CliError("REFUSED", `${guest} cannot move live: ${reason}`, {
    remedy: "--boot shuts it down and boots it there.",
  });
}

async function cancel(guest: string, client: AgentClient, options: Options, session: Session): Promise<void> {
  const { operator = askerName(session) } = options;
  const { host: from, asSeenBy } = (
    await prepare(client, { command: { kind: "cancel-move", guest, operator }, operator })
  ).plan;
  await client.move(from, "cancel", { guest, operator });
  session.note(`${from} calls the move of ${guest} off.`);
  const act = {
    act: "move --cancel",
    target: `guest/${guest}`,
    outcome: "asked",
    details: { from, operator },
  } as const;
  await tellActs([act], options, session, asSeenBy);
}

async function list(client: AgentClient, { output }: Options, session: Session): Promise<void> {
  const { items: hosts, asSeenBy, unreachable } = await client.list("hosts");
  const asked = hosts.filter(({ state, hypervisor }) => state === "up" && hypervisor);
  const lists = await Promise.all(asked.map(({ name }) => unlessOlder(client.move(name, "list", {}))));
  const items = lists.flatMap((answer) => answer?.items ?? []);
  if (items.length === 0) session.note("No guest has moved since the agents that are heard began.");
  await session.list(moveView, items, { output, headers: true }, { asSeenBy, unreachable });
}

const help = `
Says first how the guest will go. Its memory, and disks that the other host does not share, are sent while it runs; it
stands still for a moment at the end. Where a move fails the guest runs on where it was (exit code 1). One that cannot
go live is refused without --boot (exit code 6). Ctrl-C ends the waiting, not the move. Type it on any host.
`;
