import type { ReceiverItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";

export function define(command: Command, session: Session): void {
  command
    .option("--test", "send a test message to each receiver")
    .option("--failure <text>", "instead: report a failure, such as that of a backup, as an incident");
  addAgentOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action(async (options: AgentOptions & OutputChoice & { test?: true; failure?: string }) => {
      if ((options.test === undefined) === (options.failure === undefined))
        throw new CliError("USAGE", "either --test or --failure TEXT is needed");
      if (options.failure !== undefined) {
        await (await connect(options, session)).reportFailure(options.failure);
        return session.note("The failure is recorded, and goes to any receivers that the fleet has.");
      }
      const client = await connect(options, session);
      const since = new Date().toISOString();
      const { items, asSeenBy } = await client.testNotifications();
      if (items.length === 0)
        throw new CliError("NOT_FOUND", `the agent of ${asSeenBy} has no receiver`, {
          remedy: "Add `notify` to /etc/berth/config.yaml, and run `systemctl restart berth-agent`.",
        });
      await session.list(receiverView, items, outputChoice(options), { asSeenBy });
      for (const { code, text } of (await client.events({ since })).items)
        if (code === "PROXY_BYPASSED") session.note(`warning: ${text}.`, "yellow");
      if (items.some(({ problem }) => problem !== null)) session.exitCode = exitCodes.error;
    });
}

const receiverView: ListView<ReceiverItem> = {
  kind: "ReceiverList",
  columns: [
    { title: "KIND", cell: ({ kind }) => kind },
    { title: "TARGET", cell: ({ target }) => target },
    { title: "RESULT", cell: ({ problem }) => problem ?? "sent" },
  ],
  name: ({ kind }) => kind,
  json: (item) => item,
};

const help = `
This host's agent sends the test, with the settings that are in force there. The exit code is 1 if a receiver fails.
`;
