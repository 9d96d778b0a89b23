import type { EventFilter } from "@berth/agent/api/client";
import { incidentLines } from "@berth/agent/status/incidents/incident-text";
import type { EventItem, IncidentItem } from "@berth/agent/status/items/status-items";
import type { Command } from "commander";
import { Option } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parseTime } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";
import { wantsData } from "../output/outcomes.ts";
import { printable } from "../output/printable.ts";

interface Options extends AgentOptions, OutputChoice {
  readonly follow?: true;
  readonly since?: string;
  readonly incidents?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("[guest]", "only events about guest/NAME")
    .option("-F, --follow", "follow new events until interrupted")
    .addOption(
      new Option("--incidents", "show each incident with its timeline, as in a notification").conflicts("follow"),
    )
    .option("--since <period>", "only the last 10m, 1h or 2d, or since yesterday, 14:30 or 2026-12-01");
  addAgentOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action(async (text: string | undefined, options: Options) => {
      const filter = filterOf(text, options, session);
      if (options.incidents === true) return showIncidents(filter, options, session);
      if (options.follow === true) return follow(filter, options, session);
      const client = await connect(options, session);
      const { items, asSeenBy } = await client.events(filter);
      await session.list(eventView, items, outputChoice(options), { asSeenBy });
      if (items.length === 0) session.note(`${asSeenBy} has no matching event in its event log.`);
    });
}

function filterOf(guest: string | undefined, { since }: Options, session: Session): EventFilter {
  return {
    ...(guest === undefined ? {} : { guest: parseGuest(guest) }),
    ...(since === undefined
      ? {}
      : { since: new Date(parseTime("--since", since, session.terminal.nowMs())).toISOString() }),
  };
}

async function showIncidents(filter: EventFilter, options: Options, session: Session): Promise<void> {
  const { items, asSeenBy } = await (await connect(options, session)).incidents(filter);
  if (wantsData(options)) await session.list(incidentView, items, outputChoice(options), { asSeenBy });
  else session.data(items.map((item) => `${incidentLines(item).map(printable).join("\n")}\n`).join("\n"));
  if (items.length === 0) session.note(`${asSeenBy} knows of no matching incident.`);
}

const incidentView: ListView<IncidentItem> = {
  kind: "IncidentList",
  columns: [],
  name: ({ start }) => `incident/${start}`,
  json: (item) => item,
};

/** Column widths are fixed, because later rows are not known yet. JSON output is one object per line. */
async function follow(filter: EventFilter, { output, ...options }: Options, session: Session): Promise<void> {
  if (output === "yaml") throw new CliError("USAGE", "--follow prints one event per line: use -o json, not yaml");
  const signal = session.terminal.interruptSignal();
  const client = await connect(options, session);
  for await (const event of client.follow(filter, signal)) session.data(`${lineOf(event, output)}\n`);
  if (signal.aborted) return;
  throw new CliError("AGENT_GONE", "the connection to the agent was lost", {
    exitCode: 3,
    remedy: "When the agent is back, run `berth events -F` again.",
  });
}

function lineOf(event: EventItem, output: OutputChoice["output"]): string {
  if (output === "json") return JSON.stringify(event);
  if (output === "name") return eventView.name(event);
  const { at, level, code, text } = event;
  return printable(`${at}  ${level.padEnd(7)}  ${code.padEnd(18)}  ${text}`);
}

const help = `
The event log survives agent restarts and keeps about 10,000 entries (2 MiB on disk); older ones are in the system
log. LIFE_BEGINS and LIFE_ENDS mark each agent run; a run without LIFE_ENDS ended abruptly. \`--since\` uses the
machine's uptime where possible, so changing the clock hides no events.
`;

const eventView: ListView<EventItem> = {
  kind: "EventList",
  columns: [
    { title: "TIME", cell: ({ at }) => at },
    { title: "LEVEL", cell: ({ level }) => level, colored: true },
    { title: "CODE", cell: ({ code }) => code },
    { title: "ABOUT", cell: about },
    { title: "LIFE", cell: ({ life }) => String(life), wide: true },
    { title: "ID", cell: ({ id }) => String(id), wide: true },
    { title: "TEXT", cell: ({ text, said_by: host }) => (host === undefined ? text : `${host}: ${text}`) },
  ],
  name: ({ id }) => `event/${id}`,
  json: (item) => item,
};

function about({ guest, host }: EventItem): string {
  return (
    [...(guest === undefined ? [] : [`guest/${guest}`]), ...(host === undefined ? [] : [`host/${host}`])].join(" ") ||
    "-"
  );
}
