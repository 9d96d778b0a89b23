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
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly iHaveFenced?: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<host>", "the host that is powered off")
    .option("--i-have-fenced <host>", "the host's name again, confirming that you have verified it is off")
    .option("--operator <name>", "who confirms it, for the event log (default: the current user)");
  addAgentOptions(addOutcomeOption(addConfirmOption(command)))
    .addHelpText("after", help)
    .action(async (host: string, options: Options) => {
      requireFenced(host, [options.iHaveFenced]);
      const operator = operatorName(options.operator, session);
      const client = await connect(options, session);
      const { plan, send } = await prepare(client, { command: { kind: "confirm-dead", host, operator }, operator });
      const { guests: owned = [], previous_boot } = plan;
      const dead = previous_boot ? `${host} (its incarnation before the last boot)` : host;
      const starts =
        owned.length === 0 ? "It owned no guest." : `Other hosts may immediately start: ${abbreviateList(owned)}.`;
      const sentence = `${dead} is fenced. ${starts} Any guest that still runs there would run on two hosts.`;
      await confirmAction([sentence], options, session);
      await send();
      session.note(`${operator} confirms that ${dead} is off: the voters are asked to fence it immediately.`);
      session.note(
        owned.length === 0
          ? `${host} owned no guest, as far as ${plan.asSeenBy} knows.`
          : `Ready for failover: ${owned.join(", ")}. \`berth get guests\` shows which hosts take them.`,
      );
      const details = { operator, guests: owned };
      const outcome = { act: "confirm-dead", target: `host/${host}`, outcome: "asked", details } as const;
      await printOutcomes([outcome], options, session, plan.asSeenBy);
    });
}

const help = `
Berth fences an unreachable host automatically once its lease has expired; this command skips that wait, or ends it
when the voters cannot. If HOST still runs its guests, the result is split brain: verify that it is off first.
Run it on any host that has quorum. Without quorum, or if HOST is reachable, it is refused (exit code 6).
A host that crashed during a hold and is back without a lease may be named too, even on itself: that fences its
previous incarnation.
`;
