import type { Message } from "@berth/claims";
import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import type { WorldOptions } from "../world/world-options.ts";
import { measuredFleet } from "./measured-fleet.ts";
import { inSeconds, table } from "./statistics.ts";

export interface Settling {
  readonly guests: number;
  /** Time until all guests ran, or infinity if that took more than two minutes. */
  readonly ms: number;
  /** Average number of prepare requests per guest and voter. */
  readonly prepares: number;
  /** Promised memory of the fullest host, divided by the mean. */
  readonly fullest: number;
  /** Number of times a guest stopped executing on a healthy host. */
  readonly paused: number;
}

const limitMs = 120_000;
const promisedAtMs = 10_000;
const voters = [0, 1, 2, 3, 4];

/** Builds a fleet with guests of 1 to 16 GiB that fill 70 % of the hosts' memory. */
export function largeFleet(hosts: number, count: number): FleetSpec {
  const random = Prng.stream(1, "sizes");
  const spec = measuredFleet("lan", 1, { count, prefix: "vm", memoryMib: 0 });
  const eligible = Array.from({ length: hosts }, (_, node) => node);
  const guests = spec.guests.map((guest) => ({
    ...guest,
    eligible,
    comesLater: true,
    promise: { placementKey: "any" },
    memoryMib: 1024 * 2 ** random.below(5),
  }));
  const memoryGib = Math.ceil(guests.reduce((sum, { memoryMib }) => sum + memoryMib / 1024, 0) / hosts / 0.7);
  return { ...spec, hosts, voters, guests, memoryGib };
}

/** One policy change adds all guests and reaches the hosts within 3 s. Then a tenth of the hosts lose power at once. */
export function grow(hosts: number, count: number, options: WorldOptions = {}) {
  const counts = { running: 0, asked: 0, paused: 0 };
  const counted = (message: Message): boolean => {
    if (message.kind === "prepare") counts.asked += message.guests.filter(isVacant).length / voters.length;
    return false;
  };
  const isVacant = (name: string): boolean =>
    !name.includes("/") && world.oracle.executions.copiesOf(name).length === 0;
  const world = new World(largeFleet(hosts, count), { ...options, steadyHypervisors: true, dropped: counted });
  world.oracle.onExecution = (_guest, node, executing) => {
    counts.running += executing ? 1 : -1;
    if (!executing && world.machineAt(node).powered) counts.paused += 1;
  };
  const settle = (): Settling => {
    const [fromMs, guests] = [world.queue.nowMs, count - counts.running];
    counts.asked = 0;
    for (let ms = 0; counts.running < count && ms < limitMs; ms += 100) world.runUntil(fromMs + ms);
    const ms = counts.running < count ? Number.POSITIVE_INFINITY : world.queue.nowMs - fromMs;
    return { guests, ms, prepares: counts.asked / guests, fullest: fullest(world), paused: counts.paused };
  };
  world.runUntil(promisedAtMs);
  for (const desired of world.desiredGuests) desired.promised = true;
  world.spreadPolicy();
  const promised = settle();
  for (const machine of world.machines.slice(-Math.ceil(hosts / 10))) machine.addOffReason(1);
  return { promised, rackLost: settle(), violations: world.oracle.violations };
}

function fullest({ spec, oracle, machines }: World): number {
  const promised = new Map<number, number>();
  for (const { name, memoryMib } of spec.guests)
    for (const { node } of oracle.executions.copiesOf(name)) promised.set(node, (promised.get(node) ?? 0) + memoryMib);
  const mean =
    [...promised.values()].reduce((sum, mib) => sum + mib, 0) / machines.filter(({ powered }) => powered).length;
  return Math.max(...promised.values()) / mean;
}

/** Prints the results for one fleet size. Returns false if a guest started too late, was paused or ran twice. */
export function reportGrowth(print: (line: string) => void, hosts: number, count: number): boolean {
  const { promised, rackLost, violations } = grow(hosts, count);
  const row = (what: string, { guests, ms, prepares: asked, fullest, paused }: Settling) => [
    what,
    `${guests}`,
    inSeconds(ms),
    asked.toFixed(2),
    fullest.toFixed(2),
    `${paused}`,
  ];
  print(
    `${hosts} hosts, 70 % of their memory promised to ${count} guests of 1 to 16 GiB (5 voters, profile lan, starts of 0.4 s)`,
  );
  const head = ["what", "guests", "all running after", "prepares per guest", "fullest / mean", "paused"];
  print(table(head, [row("all added to policy at once", promised), row("a tenth of the hosts lost", rackLost)]));
  for (const { text } of violations) print(text);
  return violations.length === 0 && [promised, rackLost].every(({ ms, paused }) => ms <= limitMs && paused === 0);
}
