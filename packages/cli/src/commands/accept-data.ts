import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { addOperatorOption, operatorName, prepare } from "../core/operation.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { warnOfBrokenRules } from "../migration/broken-rules.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly operator?: string;
  readonly overlay?: boolean;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--overlay", "start from the newer overlay that the refused start reported");
  addAgentOptions(addOutcomeOption(addConfirmOption(addOperatorOption(command))))
    .addHelpText("after", help)
    .action(async (text: string, options: Options) => {
      const guest = parseGuest(text);
      const operator = operatorName(options.operator, session);
      const request = { command: { kind: "accept-data", guest, overlay: options.overlay === true }, operator } as const;
      const { plan, send } = await prepare(await connect(options, session), request);
      warnOfBrokenRules(plan, session);
      await confirmAction([`${guest} starts on ${plan.host} and may lack data that it has written.`], options, session);
      await send();
      session.note(`${plan.host} may start ${guest} once, within ten minutes, from the data on that host.`);
      const details = { host: plan.host, operator };
      const outcome = { act: "accept-data", target: `guest/${guest}`, outcome: "asked", details } as const;
      await printOutcomes([outcome], options, session, plan.asSeenBy);
    });
}

const help = `
A guest starts only from the disks, UEFI variables and TPM state that it last wrote. Run this on the host that
should start it from other data instead: a restored backup, an older copy, or a new disk that policy creates.
The guest loses what it wrote since. The command is audited, and no disk is deleted.
`;
