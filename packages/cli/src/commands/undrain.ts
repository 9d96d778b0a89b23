import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { hostNamed, readHosts } from "../operator-guards.ts";
import { addOperatorOption, ask } from "../operator-order.ts";
import type { Session } from "../session.ts";

interface Options extends AgentOptions, ActOptions {
  readonly operator?: string;
}

/** `berth undrain [HOST]`: a host takes guests again. */
export function define(command: Command, session: Session): void {
  command.argument("[host]", "which host (otherwise this one)");
  addAgentOptions(addActOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action(async (named: string | undefined, options: Options) => {
      const client = await connect(options, session);
      const fleet = await readHosts(client);
      const host = named ?? fleet.self;
      if (!hostNamed(host, fleet).hypervisor) {
        session.note(`${host} is a witness: it takes no guests.`);
        const act = {
          act: "undrain",
          target: `host/${host}`,
          outcome: "unchanged",
          details: { operator: null },
        } as const;
        return tellActs([act], options, session, fleet.self);
      }
      const order = { host, command: { kind: "undrain" }, operator: options.operator, fleet, client } as const;
      const operator = await ask(order, session);
      session.note(`${host} takes guests again. Those that moved away stay where they are.`);
      const act = { act: "undrain", target: `host/${host}`, outcome: "done", details: { operator } } as const;
      await tellActs([act], options, session, fleet.self);
    });
}

const help = `
Nothing moves back by itself: \`berth balance\` evens the hosts out, \`berth move GUEST --to HOST\` brings one back.
`;
