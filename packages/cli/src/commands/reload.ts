import type { PolicyItem } from "@berth/agent/status/items/status-items";
import { formatCount } from "@berth/model";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { exitCodes } from "../core/exit-code.ts";
import { requesterName } from "../core/operation.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";

export function define(command: Command, session: Session): void {
  addAgentOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action(async (options: AgentOptions & OutputChoice) => {
      const client = await connect(options, session);
      const policy = await client.reload(requesterName(session));
      const choice = outputChoice(options);
      if (choice.output === "table" || choice.output === "wide") printPolicy(policy, session);
      else await session.list(policyView, [policy], choice, { asSeenBy: (await client.status()).asSeenBy });
      if (policy.bad) session.exitCode = exitCodes.error;
    });
}

function printPolicy(policy: PolicyItem, session: Session): void {
  for (const { place, severity, message, code } of policy.findings)
    session.note(`${place}: ${severity}: ${message} [${code}]`);
  const { bad, generation, digest } = policy;
  const summary = `${formatCount(policy.promises, "promise")}, digest ${digest.slice(0, 8) || "-"}, generation ${generation}`;
  if (!bad) session.note(`In force: ${summary}.`);
  else if (generation === 0) session.note("The policy has errors, and none is in force.");
  else session.note(`The policy has errors; the previous policy stays in force: ${summary}.`);
}

const policyView: ListView<PolicyItem> = {
  kind: "Policy",
  columns: [],
  name: ({ digest }) => `policy/${digest.slice(0, 8) || "-"}`,
  json: (item) => item,
};

const help = `
The agent reloads its policy automatically when a file changes, and on SIGHUP. A policy with errors is reported and not
applied (exit code 1).
`;
