import type { StatusItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { exitCodes } from "../core/exit-code.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addWatchOption, type Screen, show, type WatchOptions } from "../core/watch.ts";
import type { ListView } from "../output/list-view.ts";
import { statusScreen } from "../views/status-screen.ts";

type Options = AgentOptions & OutputChoice & WatchOptions & { readonly detailedExitcode?: true };

export function define(command: Command, session: Session): void {
  addWatchOption(addAgentOptions(addOutputOptions(command)))
    .option("--detailed-exitcode", "exit 2 when a finding needs attention")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const client = await connect(options, session);
      await show(session, options, async (): Promise<Screen> => {
        const { items, asSeenBy, unreachable } = await client.status();
        const [status] = items;
        if (status === undefined) return { text: "", notes: ["the agent returned no status"] };
        const { findings = [] } = status;
        const isHealthy = !findings.some(({ needs_look }) => needs_look);
        if (options.detailedExitcode === true) session.exitCode = isHealthy ? exitCodes.fine : exitCodes.changes;
        const isScreen = options.output === "table" || options.output === "wide";
        const text = isScreen
          ? statusScreen({ status, findings }, session.paint, session.maxWidth)
          : await session.render(statusView, [status], outputChoice(options), { asSeenBy, unreachable });
        return { text, notes: [] };
      });
    });
}

const statusView: ListView<StatusItem> = {
  kind: "Status",
  columns: [],
  name: ({ host }) => `host/${host}`,
  json: (item) => item,
};

const help = `
The first line shows whether anything needs attention, and the findings follow. Everything is shown as this host's agent
sees it; the state of an unreachable host is unknown. \`berth explain guest/NAME\` gives details for one guest.
`;
