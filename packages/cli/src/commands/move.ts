import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import { planMoves, startMoves } from "@berth/agent/operations/plan-moves";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions } from "../core/confirm.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import {
  actOnGuests,
  addGuestSelection,
  type GuestAct,
  type LabelOptions,
  selectGuests,
} from "../guests/several-guests.ts";
import { warnOfBrokenRules } from "../migration/broken-rules.ts";
import { addMoveOptions, type MoveOptions, tuningOf } from "../migration/move-options.ts";
import { moveView } from "../migration/move-views.ts";
import { listMoves, showPlans } from "../migration/plan-moves.ts";
import { addOutcomeOption, type OutcomeOptions } from "../output/outcomes.ts";
import { followMoves } from "../waiting/moves.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions, MoveOptions, LabelOptions {
  readonly to?: string;
  readonly boot?: true;
  readonly cancel?: true;
  readonly wait?: boolean;
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  addGuestSelection(command, "guest/NAME or NAME; omit it to list the fleet's migrations")
    .option("--to <host>", "destination host (default: the best other host)")
    .option("--boot", "if it cannot migrate live, shut it down and restart it there")
    .option("--cancel", "cancel its migration; the guest keeps running where it is")
    .option("--wait", "wait for the move (default)")
    .option("--no-wait", "return once the move is requested")
    .option("--timeout <period>", "how long to wait; the move continues afterwards", "1d");
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(addMoveOptions(command)))))
    .addHelpText("after", help)
    .action(async (texts: string[], options: Options) => {
      const isListing = texts.length === 0 && options.label === undefined;
      if (isListing && (options.cancel ?? options.to ?? options.boot) !== undefined)
        throw new CliError("USAGE", "specify a guest; `berth move` without options lists the migrations");
      if (options.cancel && options.dryRun) throw new CliError("USAGE", "--cancel cannot be combined with --dry-run");
      const client = await connect(options, session);
      if (isListing) return list(client, options, session);
      const guests = await selectGuests(texts, options, client);
      const prepareOne = (guest: string) =>
        options.cancel
          ? prepareCancel(guest, client, options, session)
          : prepareMove({ guest, guests }, client, options, session);
      const batch = {
        what: options.cancel ? "the cancellation" : "the move",
        asks: !options.cancel,
        prepare: prepareOne,
      };
      await actOnGuests(guests, batch, options, session);
    });
}

/** A move ends before the next one begins, because they would share the network. */
async function prepareMove(
  { guest, guests }: { readonly guest: string; readonly guests: readonly string[] },
  client: AgentClient,
  options: Options,
  session: Session,
): Promise<GuestAct> {
  const [tuning, timeoutSeconds] = [tuningOf(options), parsePeriod("--timeout", options.timeout)];
  const { to, operator = requesterName(session), progress, wait = true } = options;
  const { host: from, asSeenBy } = (await prepare(client, { command: { kind: "plan-move", guest, to }, operator }))
    .plan;
  const plans = await planMoves(
    client,
    [{ guest, from, to }],
    guests.map((each) => ({ guest: each, to })),
  );
  await showPlans(plans, options, session);
  for (const plan of plans) warnOfBrokenRules(plan, session);
  for (const plan of options.dryRun ? [] : plans) requireAllowed(plan, options);
  return {
    asSeenBy,
    async begin() {
      await startMoves(client, plans, { tuning, operator });
      const [end] = wait ? await followMoves(client, plans, { progress, timeoutSeconds }, session) : [];
      if (!wait) session.note(`${from} was asked to move ${guest}: \`berth move\` shows the progress.`);
      const details = { from, to: plans[0]?.to, how: plans[0]?.how, stale_disks: end?.stale_disks ?? [], operator };
      return async () => ({ act: "move", target: `guest/${guest}`, outcome: wait ? "done" : "asked", details });
    },
  };
}

function requireAllowed({ guest, how, reason }: MovePlan, { boot }: Options): void {
  if (how === "stay") throw new CliError("REFUSED", `${guest} cannot move: ${reason}`);
  if (how === "live" || boot === true) return;
  throw new CliError("REFUSED", `${guest} cannot migrate live: ${reason}`, {
    remedy: "--boot shuts it down and restarts it there.",
  });
}

async function prepareCancel(
  guest: string,
  client: AgentClient,
  options: Options,
  session: Session,
): Promise<GuestAct> {
  const { operator = requesterName(session) } = options;
  const { host: from, asSeenBy } = (
    await prepare(client, { command: { kind: "cancel-move", guest, operator }, operator })
  ).plan;
  return {
    asSeenBy,
    async begin() {
      await client.move(from, "cancel", { guest, operator });
      session.note(`${from} is cancelling the move of ${guest}.`);
      const details = { from, operator };
      return async () => ({ act: "move --cancel", target: `guest/${guest}`, outcome: "asked", details });
    },
  };
}

async function list(client: AgentClient, { output }: Options, session: Session): Promise<void> {
  const { items, asSeenBy, unreachable } = await listMoves(client);
  if (items.length === 0) session.note("No guest has moved since the reachable agents started.");
  await session.list(moveView, items, { output, headers: true }, { asSeenBy, unreachable });
}

const help = `
First shows how the guest will move. Its memory, and any disks that the destination does not share, are copied while it
runs; it pauses briefly at the end. If the migration fails, the guest keeps running where it was (exit code 1). A guest
that cannot migrate live is refused without --boot (exit code 6). Ctrl-C stops waiting, not the migration. Run it on any
host.
`;
