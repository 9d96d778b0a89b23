import { Prng } from "../time/prng.ts";
import { World } from "../world/world.ts";
import { measuredFleet, measuredHosts } from "./measured-fleet.ts";
import { inSeconds, summarize, table } from "./statistics.ts";

export type StartKind = "first start" | "power back";

export interface StartResult {
  /** Guests per host, in the order of the hosts. */
  readonly guests: readonly number[];
  /** For each guest, the time from the first host's start until the guest executed. */
  readonly startedMs: readonly number[];
  /** Number of guests that run on a different host than before the power cut. */
  readonly moved: number;
}

/** Target range for the number of guests per host, with 100 guests on five hosts. */
const spreadTargets = { least: 10, most: 30 } as const;

const guestCount = 100;
const watchedMs = 40_000;
const cutAtMs = 40_000;
const powerOffMs = 20_000;

/** Starts five identical hosts with a hundred guests. The hosts start at random times within `withinMs`. */
export function startFleet(kind: StartKind, seed: number, withinMs: number): StartResult {
  const random = Prng.stream(seed, "start");
  const startsMs = Array.from({ length: measuredHosts }, () => random.between(0, withinMs));
  const first = Math.min(...startsMs);
  const spec = measuredFleet("lan", seed, { count: guestCount, prefix: "vm", memoryMib: 64 });
  const world = new World(spec, { steadyHypervisors: true, startsMs: kind === "first start" ? startsMs : [] });
  let fromMs = first;
  let before = new Map<string, number>();
  if (kind === "power back") {
    world.runUntil(cutAtMs);
    before = owners(world);
    fromMs = cutAtMs + powerOffMs + first;
    for (const machine of world.machines) machine.addOffReason(1);
    for (const [node, startMs] of startsMs.entries())
      world.queue.at(cutAtMs + powerOffMs + startMs, () => world.machineAt(node).addOffReason(-1), undefined);
  }
  const startedMs = new Map<string, number>();
  world.oracle.onExecution = (guest, _node, executing) => {
    if (executing && !startedMs.has(guest)) startedMs.set(guest, world.queue.nowMs - fromMs);
  };
  world.runUntil(fromMs + watchedMs);
  const now = owners(world);
  const guests = Array.from({ length: measuredHosts }, (_, node) => [...now.values()].filter((n) => n === node).length);
  const moved = [...before].filter(([guest, node]) => now.get(guest) !== node).length;
  return { guests, startedMs: [...startedMs.values()], moved };
}

function owners(world: World): Map<string, number> {
  const found = new Map<string, number>();
  for (const { name } of world.spec.guests)
    for (const { node } of world.oracle.executions.copiesOf(name)) found.set(name, node);
  return found;
}

/** Prints the results of fleet starts. Returns false if a host's number of guests is outside the target range. */
export function reportStart(print: (line: string) => void, seeds = 20): boolean {
  let met = true;
  const rows: string[][] = [];
  for (const kind of ["first start", "power back"] as const)
    for (const withinMs of [0, 1_000, 3_000]) {
      const runs = Array.from({ length: seeds }, (_, index) => startFleet(kind, index + 1, withinMs));
      const fewest = Math.min(...runs.flatMap(({ guests }) => guests));
      const most = Math.max(...runs.flatMap(({ guests }) => guests));
      const { count, p50, p95, max } = summarize(runs.flatMap(({ startedMs }) => startedMs));
      met &&= fewest >= spreadTargets.least && most <= spreadTargets.most && count === seeds * guestCount;
      const moved = runs.reduce((sum, run) => sum + run.moved, 0);
      const times = [inSeconds(p50), inSeconds(p95), inSeconds(max)];
      rows.push([kind, inSeconds(withinMs), `${fewest} to ${most}`, ...times, `${moved} of ${seeds * guestCount}`]);
    }
  print(
    `A whole fleet starts (5 hosts, 3 voters, ${guestCount} guests, profile lan, starts of 0.4 s, seeds 1 to ${seeds}); target: ${spreadTargets.least} to ${spreadTargets.most} guests on each host`,
  );
  const head = [
    "start",
    "hosts start within",
    "guests per host",
    "executing p50",
    "p95",
    "max",
    "guests on a different host",
  ];
  print(table(head, rows));
  return met;
}
