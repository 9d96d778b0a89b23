import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import {
  abbreviateList,
  addConfirmOption,
  type ConfirmOptions,
  confirmAction,
  requireFenced,
} from "../core/confirm.ts";
import { operatorName, prepare } from "../core/operation.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { warnOfBrokenRules } from "../migration/broken-rules.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly from: string;
  readonly iHaveFenced?: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .requiredOption("--from <host>", "its owner, which is powered off")
    .option("--i-have-fenced <host>", "the host's name again, confirming that you have verified it is off")
    .option("--operator <name>", "who confirms it (default: the current user)");
  addAgentOptions(addOutcomeOption(addConfirmOption(command)))
    .addHelpText("after", help)
    .action((text: string, options: Options) => takeOver(parseGuest(text), options, session));
}

async function takeOver(guest: string, options: Options, session: Session): Promise<void> {
  const { from, iHaveFenced } = options;
  requireFenced(from, [iHaveFenced]);
  const operator = operatorName(options.operator, session);
  const client = await connect(options, session);
  const { plan, send } = await prepare(client, { command: { kind: "takeover", guest, from, operator }, operator });
  const others = plan.guests?.filter((name) => name !== guest) ?? [];
  const danger = `If ${from} is still running, ${[guest, ...others].length === 1 ? "it runs" : "they run"} on two hosts.`;
  const also = others.length === 0 ? "" : ` ${abbreviateList(others)} may start elsewhere too.`;
  warnOfBrokenRules(plan, session);
  await confirmAction([`${guest} of ${from} starts on ${plan.asSeenBy}.${also} ${danger}`], options, session);
  await send();
  session.note(
    `${operator} confirms that ${from} is off. ${plan.asSeenBy} claims ${guest} as soon as a quorum has fenced ${from}.`,
  );
  if (others.length > 0)
    session.note(`Fencing applies to the whole host: ${others.join(", ")} may fail over from ${from} as well.`);
  const details = { from, to: plan.asSeenBy, operator, may_move_too: others };
  const outcome = { act: "takeover", target: `guest/${guest}`, outcome: "asked", details } as const;
  await printOutcomes([outcome], options, session, plan.asSeenBy);
}

const help = `
Guests of an unreachable host fail over automatically once its lease has expired, so use this only when you cannot wait.
If HOST still runs its guests, the result is split brain: verify that it is off first. If HOST is reachable, the
command is refused (exit code 6).
`;
