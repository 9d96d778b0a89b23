import type { DetailsItem } from "@berth/agent/operations/fleet-details";
import { detailRows } from "@berth/agent/status/views/details-text";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { withKnownNames } from "../core/known-names.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parseResource } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addWatchOption, show, type WatchOptions } from "../core/watch.ts";
import type { ListView } from "../output/list-view.ts";
import { descriptionScreen } from "../views/description-screen.ts";
import { fetchDetails } from "../views/details-view.ts";

type Item = Readonly<Record<string, unknown>>;

export function define(command: Command, session: Session): void {
  command.argument("<thing>", "guest/NAME, host/NAME or network/NAME; a bare name means a guest");
  addWatchOption(addAgentOptions(addOutputOptions(command)))
    .addHelpText("after", help)
    .action(async (text: string, options: AgentOptions & OutputChoice & WatchOptions) => {
      const { kind, name } = parseResource(text);
      const client = await connect(options, session);
      await show(session, options, async () => {
        const response = await withKnownNames(client.describe(kind, name), client, { kind, name });
        const { items, asSeenBy, unreachable } = response;
        const [details] = kind === "guest" ? await fetchDetails(client, String(items[0]?.name)) : [];
        const view: ListView<Item> = {
          kind: response.kind,
          columns: [],
          name: () => `${kind}/${name}`,
          json: (item) => ({ ...item, ...(details && { details }) }),
        };
        const isScreen = options.output === "table" || options.output === "wide";
        const screen = isScreen
          ? items.map((item) => descriptionScreen(withDetails(item, details))).join("")
          : await session.render(view, items, outputChoice(options), { asSeenBy, unreachable });
        return { text: screen, notes: [] };
      });
    });
}

function withDetails(item: Item, details: DetailsItem | undefined): Item {
  if (details === undefined) return item;
  return { name: item.name, explanation: item.explanation, ...Object.fromEntries(detailRows(details)), ...item };
}

const help = `
Each host reports its own copies of a guest, and their hardware; the rest comes from this host's agent.
Networks are shown for this host only.
`;
