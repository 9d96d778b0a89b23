import type { DetailsItem } from "@berth/agent/operations/fleet-details";
import type { GuestDescription } from "@berth/agent/status/views/describe";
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
import { guestSummary } from "../views/guest-summary.ts";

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
        const { asSeenBy, unreachable } = response;
        const [found] = kind === "guest" ? await fetchDetails(client, String(response.items[0]?.name)) : [];
        const { details, addresses } = splitAddresses(found);
        const items = response.items.map((item) => (addresses === undefined ? item : { ...item, addresses }));
        const view: ListView<Item> = {
          kind: response.kind,
          columns: [],
          name: () => `${kind}/${name}`,
          json: (item) => ({ ...item, ...(details && { details }) }),
        };
        const fieldsOf = (item: Item) =>
          kind === "guest" ? guestSummary(item as GuestDescription, details, options.output === "wide") : item;
        const isScreen = options.output === "table" || options.output === "wide";
        const screen = isScreen
          ? items.map((item) => descriptionScreen(fieldsOf(item))).join("")
          : await session.render(view, items, outputChoice(options), { asSeenBy, unreachable });
        return { text: screen, notes: [] };
      });
    });
}

/** The addresses that the guest's host has just read replace those that it has last published. */
function splitAddresses(found: DetailsItem | undefined) {
  if (found === undefined || "unknown" in found) return { details: found };
  const { addresses, ...details } = found;
  return { details, addresses };
}

const help = `
Each host reports its own copies of a guest, and their hardware; the rest comes from this host's agent.
-o wide adds a guest's claim and other internals. Networks are shown for this host only.
`;
