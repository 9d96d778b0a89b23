/** `npm run bench -- --case commands` times each guest, backup and view command with a small and a large input. */
import { loadavg } from "node:os";
import { type CommandRow, commandRows, commandsToTime, missingCommands, untimed } from "./command-rows.ts";
import { CommandSite, type Input, type Timing } from "./command-site.ts";
import type { Target } from "./figures.ts";
import { markdown, markdownRow } from "./markdown.ts";
import { bySize, type Size } from "./size.ts";

const interfaces = ["cli", "api", "page", "plain"] as const;
type RowTimings = Partial<Record<(typeof interfaces)[number], Timing>>;

const viewRuns = 3;
/** The large input has ten times the guests, so a higher ratio shows a cost that grows faster than its job. */
const growthMax = 10;

/** @param only the names of rows, separated by semicolons */
export async function benchCommands(size: Size, only: string | undefined): Promise<readonly Target[]> {
  const load = loadavg()[0]?.toFixed(1);
  const small = await measureInput({ guests: bySize(size, 3, 25, 25), diskGib: 20 }, only);
  const large = await measureInput({ guests: bySize(size, 4, 250, 250), diskGib: 2048 }, only);
  const growthOf = (name: string) =>
    (large.get(name)?.cli?.cpuSeconds ?? Number.NaN) / (small.get(name)?.cli?.cpuSeconds ?? Number.NaN);
  const rows = [...small].map(([name, timings]) => [
    name,
    ...interfaces.flatMap((each) => [cell(timings[each]), cell(large.get(name)?.[each])]),
    growthOf(name).toFixed(1),
  ]);
  const head = ["CLI", "API", "Page", "Plain"].flatMap((title) => [`${title}, small`, "large"]);
  process.stdout.write(markdown(["Seconds (CPU seconds)", ...head, "Growth"], rows));
  for (const [command, reason] of Object.entries(untimed)) process.stdout.write(`\`${command}\` ${reason}.\n`);
  process.stdout.write(`The load was ${load} before, and ${loadavg()[0]?.toFixed(1)} after.\n`);
  const missing = missingCommands(
    await commandsToTime(),
    commandRows({ guest: "", diskGib: 0, backup: "", others: [] }),
  );
  const worst = [...small.keys()].reduce((one, other) => (growthOf(other) > growthOf(one) ? other : one));
  const failed = [...small, ...large].flatMap(([name, { cli }]) => (cli === undefined ? name : []));
  return [
    { what: `rows that failed: ${failed.join("; ") || "none"}`, limit: 0, seen: failed.length, unit: "" },
    { what: `commands without a row: ${missing.join(", ") || "none"}`, limit: 0, seen: missing.length, unit: "" },
    { what: `highest growth of CPU time: ${worst}`, limit: growthMax, seen: growthOf(worst), unit: "x small" },
  ];
}

async function measureInput(input: Input, only: string | undefined): Promise<ReadonlyMap<string, RowTimings>> {
  await using site = await CommandSite.start(input);
  const idleRate = await site.calibrate();
  process.stderr.write(`${input.guests} guests, ${input.diskGib} GiB: idle at ${idleRate.toFixed(2)} cores\n`);
  const timings = new Map<string, RowTimings>();
  const context = { diskGib: input.diskGib, others: site.others };
  for (const [index, { name, isSlow }] of commandRows({ ...context, guest: "", backup: "" }).entries()) {
    if (!(only?.split(";").includes(name) ?? !isSlow)) continue;
    const rowOf = async (guest: string) => {
      const backup = name === "backup delete" ? await site.site.lastBackup(guest) : undefined;
      return commandRows({ ...context, guest, backup: backup?.name ?? "" })[index] as CommandRow;
    };
    const measured = await measureRow(site, await rowOf("cli"), await rowOf("api"), await rowOf("plain")).catch(
      (error: unknown): RowTimings => {
        process.stderr.write(`${name} has failed: ${error}\n`);
        return {};
      },
    );
    // The agent verifies each new backup by itself, which must not count toward the next row.
    if (name.startsWith("backup create")) await site.untilVerified();
    timings.set(name, measured);
    process.stderr.write(markdownRow([name, ...interfaces.map((each) => cell(measured[each]))]));
  }
  return timings;
}

async function measureRow(
  site: CommandSite,
  { line, page, isView }: CommandRow,
  { api }: CommandRow,
  { plain }: CommandRow,
): Promise<RowTimings> {
  const runs = isView ? viewRuns : 1;
  const timings: RowTimings = {};
  if (page !== undefined)
    timings.page = await (page === "dialog" ? site.cli(`${line} --dry-run`) : site.api({ path: page }, runs));
  timings.cli = await site.cli(line, runs);
  await site.untilSteady();
  if (api !== undefined) timings.api = await site.api(api, runs);
  await site.untilSteady();
  if (plain !== undefined) timings.plain = await site.plain(plain, runs);
  return timings;
}

function cell(timing: Timing | undefined): string {
  const seconds = (value: number) => value.toFixed(value < 1 ? 2 : 1);
  return timing === undefined ? "" : `${seconds(timing.wallSeconds)} (${seconds(timing.cpuSeconds)})`;
}
