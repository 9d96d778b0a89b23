import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { addOperatorOption, askerName, prepare } from "../operation.ts";
import type { Session } from "../session.ts";
import { parseGuest } from "../thing-name.ts";

interface Options extends AgentOptions, ActOptions {
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command.argument("<guest>", "guest/NAME, or its bare name");
  addAgentOptions(addActOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action(async (text: string, options: Options) => {
      const guest = parseGuest(text);
      const request = { command: { kind: "retry", guest }, operator: options.operator ?? askerName(session) } as const;
      const { plan, send, remoteOperator: operator } = await prepare(await connect(options, session), request);
      const { host } = plan;
      await send();
      session.note(`${host} forgets the failures of ${guest}, and starts it now unless it runs.`);
      const act = { act: "retry", target: `guest/${guest}`, outcome: "asked", details: { host, operator } } as const;
      await tellActs([act], options, session, plan.asSeenBy);
    });
}

const help = `
Ends the pause after crashes, failed starts or an I/O error. A guest that was kept as it crashed (on_crash=preserve)
is destroyed and boots anew. Type it on any host.
`;
