import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addOperatorOption, prepare, requesterName } from "../core/operation.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions {
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command.argument("<guest>", "guest/NAME or NAME");
  addAgentOptions(addOutcomeOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action(async (text: string, options: Options) => {
      const guest = parseGuest(text);
      const request = {
        command: { kind: "retry", guest },
        operator: options.operator ?? requesterName(session),
      } as const;
      const { plan, send, remoteOperator: operator } = await prepare(await connect(options, session), request);
      const { host } = plan;
      await send();
      session.note(`${host} resets the failure count of ${guest}, and starts it now unless it is running.`);
      const outcome = {
        act: "retry",
        target: `guest/${guest}`,
        outcome: "asked",
        details: { host, operator },
      } as const;
      await printOutcomes([outcome], options, session, plan.asSeenBy);
    });
}

const help = `
Ends the back-off delay after crashes, failed starts or an I/O error. A guest that was preserved after a crash
(on_crash=preserve) is destroyed and restarted. Run it on any host.
`;
