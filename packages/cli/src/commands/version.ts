import { AgentError } from "@berth/runtime/agent-error";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";
import { version } from "../version.ts";

interface Row {
  readonly name: "command" | "agent";
  /** Null if the release is unknown; `reason` then explains why. */
  readonly release: string | null;
  readonly reason: string | null;
}

const view: ListView<Row> = {
  kind: "VersionList",
  columns: [
    { title: "COMPONENT", cell: ({ name }) => name },
    { title: "RELEASE", cell: ({ release }) => release ?? "unknown" },
  ],
  name: ({ name }) => name,
  json: (row) => row,
};

export function define(command: Command, session: Session): void {
  addAgentOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action(async (options: AgentOptions & OutputChoice) => {
      const agent = await agentRow(options, session);
      await session.list(view, [{ name: "command", release: version, reason: null }, agent], outputChoice(options));
      if (agent.reason !== null) session.note(`The agent's release is unknown: ${agent.reason}`);
      else if (agent.release !== version)
        session.note("The releases differ. After an upgrade, run `systemctl restart berth-agent`.");
    });
}

async function agentRow(options: AgentOptions, session: Session): Promise<Row> {
  try {
    const { items } = await (await connect(options, session)).status();
    return { name: "agent", release: items[0]?.release ?? null, reason: null };
  } catch (error) {
    if (!(error instanceof AgentError || error instanceof CliError)) throw error;
    return { name: "agent", release: null, reason: error.message };
  }
}

const help = `
The exit code is 0 even if no agent answers. \`berth --version\` prints only the command's release.
`;
