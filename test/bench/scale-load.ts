/** Measures what sampling the load costs an idle agent, and what `berth top` costs beside `berth get guests`. */
import { agentClient } from "@berth/agent/api/client";
import type { CaseInit, CaseResult } from "./case-types.ts";
import type { Target } from "./figures.ts";
import { sum } from "./plateau.ts";
import { ProcessFleet } from "./process-fleet.ts";
import { bySize } from "./size.ts";
import { timesOf } from "./usage.ts";

export async function* loadCase(init: CaseInit): AsyncGenerator<CaseResult> {
  const sizes = init.size === "tiny" ? [6] : [50, 1_000];
  const [targets, notes]: [Target[], string[]] = [[], []];
  for (const guests of sizes) {
    await using sampling = await settledFleet(init, guests, true);
    await using plain = await settledFleet(init, guests, false);
    // An agent collects the garbage of the adoption after 15 idle seconds.
    if (init.size !== "tiny") await plain.measure("agent", 30);
    await untilSampled(sampling, guests);
    // Each window has a whole number of samples.
    const seconds = bySize(init.size, 1, 180, 600);
    const [ours, theirs] = await Promise.all([idleCost(sampling, seconds), idleCost(plain, seconds)]);
    const what = `idle agent with sampling, ${guests} guests`;
    targets.push(
      { what: `${what}: CPU`, limit: 1.1, seen: ours.cpuSeconds / theirs.cpuSeconds, unit: "x without" },
      { what: `${what}: memory`, limit: 1.1, seen: ours.mib / theirs.mib, unit: "x without" },
    );
    notes.push(
      `${what}: ${ours.cpuSeconds.toFixed(2)} against ${theirs.cpuSeconds.toFixed(2)} CPU seconds a minute, and ${ours.mib.toFixed(0)} against ${theirs.mib.toFixed(0)} MiB, over ${seconds} s.`,
    );
    if (guests === sizes.at(-1)) {
      const [top = 0, get = 0] = await commandSeconds(sampling, ["top", "get guests"], bySize(init.size, 1, 7, 15));
      const what = `CPU time of berth top, ${guests} guests`;
      targets.push({ what, limit: 1.5, seen: top / get, unit: "x berth get guests" });
      notes.push(`${what}: ${top.toFixed(2)} against ${get.toFixed(2)} s, for the command and all agents.`);
    }
    yield { targets, notes };
  }
}

/** Three hosts, each with a third of the guests. */
async function settledFleet({ directory }: CaseInit, guests: number, samplesLoad: boolean): Promise<ProcessFleet> {
  await using starting = new AsyncDisposableStack();
  const config = { sample_load: samplesLoad };
  const fleet = starting.use(await ProcessFleet.start(directory, 2, { running: guests, config }));
  await fleet.push(guests);
  await fleet.untilRecorded(guests);
  await fleet.untilRecordsNamed();
  starting.move();
  return fleet;
}

function untilSampled(fleet: ProcessFleet, guests: number): Promise<void> {
  const client = agentClient({ socketPath: fleet.firstSocket, deadlineMs: 60_000 });
  const isSampled = async () =>
    (await client.load(1)).items.filter(({ cpus_used }) => cpus_used !== null).length === guests;
  return fleet.until("every guest is sampled", 240_000, isSampled, undefined, 10_000);
}

/** The means of the hosts. The CPU time is that of a minute. */
async function idleCost(fleet: ProcessFleet, seconds: number) {
  const { cores, memories } = await fleet.measure("agent", seconds);
  return { cpuSeconds: (60 * sum(cores)) / cores.length, mib: sum(memories) / memories.length };
}

/** The mean CPU time of each command, with that of the agents while it runs. The commands take turns. */
async function commandSeconds(fleet: ProcessFleet, lines: readonly string[], rounds: number): Promise<number[]> {
  const used = () =>
    timesOf(process.pid).childSeconds +
    sum(fleet.hosts.map(({ daemons }) => timesOf(daemons.running("agent")?.pid ?? 0).ownSeconds));
  for (const line of lines) await fleet.berth(...line.split(" "));
  const totals = lines.map(() => 0);
  for (let round = 0; round < rounds; round += 1)
    for (const [index, line] of lines.entries()) {
      const before = used();
      await fleet.berth(...line.split(" "));
      totals[index] = (totals[index] ?? 0) + used() - before;
    }
  return totals.map((total) => total / rounds);
}
