import type { AgentClient } from "@berth/agent/api/client";
import type { ExplainStep, ExplanationItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { knownNames, withKnownNames } from "../core/known-names.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addWatchOption, show, type WatchOptions } from "../core/watch.ts";
import type { Painter } from "../output/color.ts";
import type { ListView } from "../output/list-view.ts";
import { printable } from "../output/printable.ts";
import { type Column, renderTable } from "../output/table.ts";
import { detailsScreen, fetchDetails } from "../views/details-view.ts";

type Options = AgentOptions & OutputChoice & WatchOptions & { readonly on?: string };

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--on <host>", "the host to explain it for (default: this host)");
  addWatchOption(addAgentOptions(addOutputOptions(command)))
    .addHelpText("after", help)
    .action(async (text: string, options: Options) => {
      const guest = parseGuest(text);
      const client = await connect(options, session);
      await show(session, options, async () => {
        const request = client.explain(guest, options.on);
        const host = { kind: "host", name: options.on ?? "" } as const;
        const { items, asSeenBy, unreachable } = await withKnownNames(request, client, host);
        await refuseUnknown(items[0], client);
        const isScreen = options.output === "table" || options.output === "wide";
        const screen = isScreen
          ? items.map((item) => explanationScreen(item, options.headers, session.paint, session.maxWidth)).join("")
          : await session.render(explanationView, items, outputChoice(options), { asSeenBy, unreachable });
        return { text: isScreen ? screen + (await factsScreen(guest, client)) : screen, notes: [] };
      });
    });
}

const eventsMax = 5;

async function factsScreen(guest: string, client: AgentClient): Promise<string> {
  const [details] = await fetchDetails(client, guest);
  if (details === undefined) return "";
  const events = (await client.events({ guest })).items
    .slice(-eventsMax)
    .map(({ at, code, text }) => `  ${printable(`${at}  ${code}  ${text}`)}\n`);
  return `\n${detailsScreen(details)}${events.length === 0 ? "" : `\nRecent events:\n${events.join("")}`}`;
}

/** @throws CliError NOT_FOUND for a name that no policy and no host knows */
async function refuseUnknown(item: ExplanationItem | undefined, client: AgentClient): Promise<void> {
  if (item?.decided_by !== "promise") return;
  const known = await knownNames(client, "guest");
  if (known.includes(item.guest)) return;
  throw new CliError("NOT_FOUND", item.conclusion, { unknown: { word: item.guest, known } });
}

const explanationView: ListView<ExplanationItem> = {
  kind: "Explanation",
  columns: [],
  name: ({ guest }) => `guest/${guest}`,
  json: (item) => item,
};

const help = `
The checks are listed in the order in which they apply; the first "no" is the reason. For another host, the result
is based on the status that host reports, and lists what cannot be known from here.
`;

interface Row extends ExplainStep {
  readonly decides: boolean;
}

const columns: readonly Column<Row>[] = [
  { title: "CHECK", cell: ({ check }) => check },
  { title: "ANSWER", cell: ({ verdict }) => verdict, colored: true },
  { title: "WHY", cell: ({ text, decides }) => (decides ? `${text}   <- decides` : text) },
];

function explanationScreen(item: ExplanationItem, headers: boolean, paint: Painter, maxWidth?: number): string {
  const rows = item.steps.map((step) => ({ ...step, decides: step.check === item.decided_by }));
  const table = renderTable(columns, rows, { wide: false, headers, paint, maxWidth });
  const obstacles = (item.nowhere ?? [])
    .map(({ hosts, why }) => `  ${printable(`${hosts.join(", ")}: ${why}`)}\n`)
    .join("");
  const spots = item.blind_spots.map((spot) => `  ${printable(spot)}\n`).join("");
  return `${paint("bold", printable(item.conclusion))}\n\n${table}${obstacles === "" ? "" : `\nIt runs on no host:\n${obstacles}`}${spots === "" ? "" : `\nUnknown from this host:\n${spots}`}`;
}
