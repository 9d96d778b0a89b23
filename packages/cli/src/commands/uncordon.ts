import type { Command } from "commander";
import { addAgentOptions } from "../core/agent-session.ts";
import { addOperatorOption } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { type CordonOptions, setCordon } from "../migration/set-cordon.ts";
import { addOutcomeOption } from "../output/outcomes.ts";

export function define(command: Command, session: Session): void {
  command.argument("[host]", "default: this host");
  addAgentOptions(addOutcomeOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action((host: string | undefined, options: CordonOptions) => setCordon("uncordon", host, options, session));
}

const help = `
A drain is not ended by this: use \`berth undrain\`. Guests do not move to the host until they need one, or you run
\`berth balance\`.
`;
