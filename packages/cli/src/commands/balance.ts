import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { abbreviateList, addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { addMoveOptions, type MoveOptions, tuningOf } from "../migration/move-options.ts";
import { showPlans } from "../migration/plan-moves.ts";
import {
  addOutcomeOption,
  type CommandOutcome,
  type OutcomeOptions,
  printOutcomes,
  wantsData,
} from "../output/outcomes.ts";
import { followMoves } from "../waiting/moves.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions, MoveOptions {
  readonly boot?: true;
  readonly wait: boolean;
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .option("--boot", "also move guests that cannot migrate live, by restarting them")
    .option("--no-wait", "return once the moves are requested")
    .option("--timeout <period>", "how long to wait; the moves continue afterwards", "1d");
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(addMoveOptions(command)))))
    .addHelpText("after", help)
    .action((options: Options) => rebalance(options, session));
}

async function rebalance(options: Options, session: Session): Promise<void> {
  const [tuning, timeoutSeconds] = [tuningOf(options), parsePeriod("--timeout", options.timeout)];
  const { operator = requesterName(session), progress } = options;
  const client = await connect(options, session);
  const command = { kind: "balance", boot: options.boot, tuning } as const;
  const { plan, send } = await prepare(client, { command, operator });
  const { asSeenBy, moves: plans = [], staying = [], reasons = [] } = plan;
  for (const reason of reasons) session.note(`${reason}.`);
  for (const [why, same] of Map.groupBy(
    staying,
    ({ how, reason }) => `${reason}${how === "boot" ? "; --boot allows a restart" : ""}`,
  ))
    session.note(`Not moved: ${abbreviateList(same.map(({ guest }) => guest))} (${why}).`);
  if (plans.length + staying.length === 0)
    session.note("Nothing to move: the fleet is as balanced as classes and affinity rules allow.");
  if (plans.length > 0 || wantsData(options)) await showPlans(plans, options, session);
  if (options.dryRun === true) return;
  if (plans.length > 0) {
    await confirmAction([], options, session);
    await send({ ...command, confirmed: plans });
    if (options.wait) await followMoves(client, plans, { progress, timeoutSeconds }, session);
  }
  const outcome = options.wait ? "done" : "asked";
  const outcomes = plans.map(
    ({ guest, from, to, how }): CommandOutcome => ({
      act: "balance",
      target: `guest/${guest}`,
      outcome,
      details: { from, to, how, operator },
    }),
  );
  await printOutcomes(outcomes, options, session, asSeenBy);
}

const help = `
Guests do not move back automatically after maintenance. This lists the moves that even out assigned memory and guest
counts, and that relieve a host whose CPUs have been over 80% busy for 15 minutes. It then performs them by live
migration. No guest is restarted without --boot. Held hosts and guests are skipped; while the fleet is held, the command
is refused (exit code 6).
`;
