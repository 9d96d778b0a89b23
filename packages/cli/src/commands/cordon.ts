import { type Command, Option } from "commander";
import { addAgentOptions } from "../core/agent-session.ts";
import { addOperatorOption } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import { type CordonOptions, setCordon } from "../migration/set-cordon.ts";
import { addOutcomeOption } from "../output/outcomes.ts";

export function define(command: Command, session: Session): void {
  command
    .argument("[host]", "default: this host")
    .option("--anyway", "even if a guest loses its only failover host")
    .addOption(new Option("--force", "same as --anyway").implies({ anyway: true }));
  addAgentOptions(addOutcomeOption(addOperatorOption(command)))
    .addHelpText("after", help)
    .action((host: string | undefined, options: CordonOptions) => setCordon("cordon", host, options, session));
}

const help = `
The host keeps and restarts its own guests, but gets no others by placement, failover, balance, drain or move. It stays
cordoned across reboots and drains. If it is a guest's only failover host, the cordon is refused (exit code 6).
Run it on any voter or member; both hosts audit the request.
`;
