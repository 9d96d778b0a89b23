import type { GuestLoadItem, LoadList } from "@berth/agent/load/load-items";
import { formatDuration } from "@berth/model";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addOutputOptions, choiceOption, outputChoice } from "../core/options.ts";
import { parseTime } from "../core/period.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addWatchOption, type Screen, show, type WatchOptions } from "../core/watch.ts";
import { renderTable } from "../output/table.ts";
import { guestLoadView, hostLoadColumns } from "../views/load-view.ts";

const sortKeys = {
  cpu: "cpus_used",
  memory: "memory_used_bytes",
  disk: "disk_bytes_per_second",
  iops: "iops",
  network: "network_bytes_per_second",
} as const satisfies Record<string, keyof GuestLoadItem>;

interface Options extends AgentOptions, OutputChoice, WatchOptions {
  readonly since?: string;
  readonly sort: keyof typeof sortKeys;
}

const minutesMax = 24 * 60;

export function define(command: Command, session: Session): void {
  command
    .option(
      "--since <time>",
      "show the means since then, such as 1h or 08:00; at most a day (default: the last minute)",
    )
    .addOption(
      choiceOption("--sort <figure>", "list first the guests that use most of it", Object.keys(sortKeys)).default(
        "cpu",
      ),
    );
  addWatchOption(addAgentOptions(addOutputOptions(command)))
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const minutes = options.since === undefined ? 1 : minutesSince(options.since, session.terminal.nowMs());
      const client = await connect(options, session);
      await show(session, options, async () => screenOf(await client.load(minutes), options, session));
    });
}

function minutesSince(since: string, nowMs: number): number {
  const minutes = Math.ceil((nowMs - parseTime("--since", since, nowMs)) / 60_000);
  if (minutes < 0) throw new CliError("USAGE", `--since: "${since}" is in the future`);
  if (minutes <= minutesMax) return Math.max(1, minutes);
  throw new CliError("USAGE", `--since: "${since}" is more than a day ago, and the agents keep only a day`, {
    remedy: "For a longer history, let Prometheus scrape /metrics.",
  });
}

async function screenOf(list: LoadList, options: Options, session: Session): Promise<Screen> {
  const { items, hosts, asSeenBy, unreachable, period_seconds } = list;
  const [minutes, key, { output, headers }] = [period_seconds / 60, sortKeys[options.sort], options];
  const sorted = items.toSorted((a, b) => (b[key] ?? -1) - (a[key] ?? -1));
  const rest = { asSeenBy, unreachable, extra: { period_seconds, hosts } };
  const guests = await session.render(guestLoadView(minutes), sorted, outputChoice(options), rest);
  const notes = unreachable.map(({ host, reason }) => `The load of ${host} and its guests is unknown: ${reason}.`);
  if (output !== "table" && output !== "wide") return { text: guests, notes };
  const { paint, maxWidth } = session;
  const table = renderTable(hostLoadColumns(minutes), hosts, { wide: output === "wide", headers, paint, maxWidth });
  // A whole day lacks up to a quarter of an hour, because the oldest quarter is dropped when a new one begins.
  for (const { name, minutes: measured, cpus } of hosts)
    if (cpus !== null && measured < 0.9 * minutes)
      notes.push(`${name} has measured only ${formatDuration(60 * measured)} of this period.`);
  return { text: [table, guests].filter((text) => text !== "").join("\n"), notes };
}

const help = `
A host's CPU is the busy share of all its CPUs. A guest's CPU counts 100% for each CPU that it keeps busy, and its
MEMORY is what it takes of its host. PEAK is the busiest minute. A host's DISK, IOPS and NETWORK add up its guests.

Each agent takes a sample once a minute, and keeps a day in memory until it restarts.
`;
