import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { addConfirmOption, type ConfirmOptions, confirmAct, requireFenced, someOf } from "../confirm.ts";
import { operatorName, prepare } from "../operation.ts";
import type { Session } from "../session.ts";

interface Options extends AgentOptions, ActOptions, ConfirmOptions {
  readonly iHaveFenced?: string;
  readonly operator?: string;
}

/** `berth confirm-dead HOST --i-have-fenced HOST --operator NAME`: a person vouches that a host is off. */
export function define(command: Command, session: Session): void {
  command
    .argument("<host>", "the host that is off")
    .option("--i-have-fenced <host>", "the same name again: you have made sure that this host is off")
    .option("--operator <name>", "who vouches; the fleet's journal keeps it (otherwise the user who is signed in)");
  addAgentOptions(addActOption(addConfirmOption(command)))
    .addHelpText("after", help)
    .action(async (host: string, options: Options) => {
      requireFenced(host, [options.iHaveFenced]);
      const operator = operatorName(options.operator, session);
      const client = await connect(options, session);
      const { plan, send } = await prepare(client, { command: { kind: "confirm-dead", host, operator }, operator });
      const { guests: owned = [], previous_boot } = plan;
      const dead = previous_boot ? `${host} as it was before its last boot` : host;
      const starts = owned.length === 0 ? "It owned no guest." : `Other hosts may start at once: ${someOf(owned)}.`;
      const sentence = `${dead} is fenced. ${starts} What still runs there would run twice.`;
      await confirmAct([sentence], options, session);
      await send();
      session.note(`${operator} vouches that ${dead} is off: the voters are asked to fence it at once.`);
      session.note(
        owned.length === 0
          ? `${host} owned no guest, as far as ${plan.asSeenBy} knows.`
          : `Free for other hosts then: ${owned.join(", ")}. \`berth get guests\` shows who takes them.`,
      );
      const details = { operator, guests: owned };
      const act = { act: "confirm-dead", target: `host/${host}`, outcome: "asked", details } as const;
      await tellActs([act], options, session, plan.asSeenBy);
    });
}

const help = `
Berth fences a silent host by itself once its lease has run out at the voters; this only saves the waiting, or ends it
where the voters cannot know. If HOST still runs its guests, they will run twice: make sure first.
Run it on any host that hears a majority of the voters. Without one, or if HOST answers, it is refused (exit code 6).
A host that crashed in a hold and is back without a lease may be named, also on itself: you vouch for its former self.
`;
