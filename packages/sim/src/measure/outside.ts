import { profiles } from "@berth/claims";
import type { Fault, FaultBody } from "../faults/faults.ts";
import { endOfRun, generateFleet } from "../seeds/generate-fleet.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec, ProfileName } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import { inSeconds, summarize, table } from "./statistics.ts";

/** Injected into ordinary fleets to measure how often and how long a guest runs twice. `name` seeds the randomness. */
interface AssumptionViolation {
  readonly name: string;
  readonly assumption: string;
  /** @default lan */
  readonly profile?: ProfileName;
  readonly faults: (spec: FleetSpec, random: Prng) => FaultBody[];
}

const cutAfterMs = 2000;

const outsideFaults: readonly AssumptionViolation[] = [
  {
    name: "lost fsync",
    assumption: "synced data survives a power loss",
    faults: (spec) => [
      ...spec.voters.map((host) => ({ kind: "lost-fsync" as const, host })),
      ...spec.guests.map((_, guest) => ({ kind: "release" as const, guest, to: guest % 3 })),
      { kind: "fleet-power-cut" as const, forMs: 3000, staggerMs: 500 },
    ],
  },
  {
    name: "clock at 0.6 of its rate",
    assumption: "clock rates within rho = 0.1 %",
    faults: (_, random) => {
      const host = random.below(3);
      return [
        { kind: "drift", host, rate: 0.6 },
        { kind: "partition", side: [host], forMs: 30_000 },
      ];
    },
  },
  {
    name: "clock 1 % slow",
    assumption: "clock rates within rho = 0.1 %",
    faults: (_, random) => {
      const host = random.below(3);
      return [
        { kind: "drift", host, rate: 0.99 },
        { kind: "partition", side: [host], forMs: 30_000 },
      ];
    },
  },
  {
    name: "agent and dead-man both stopped, watchdog: none",
    assumption: "the agent or the dead-man runs, or a watchdog device resets the host",
    faults: (_, random) => [{ kind: "both-stopped", host: random.below(3), forMs: 30_000 }],
  },
  {
    name: "host paused with its clocks",
    assumption: "the boot-time clock keeps advancing whatever happens to the host",
    faults: (_, random) => [{ kind: "blind-freeze", host: random.below(3), forMs: 30_000 }],
  },
  {
    name: "host suspended (its boot-time clock advances)",
    assumption: "none: the host wakes with its guests running, and the dead-man's first poll suspends them",
    faults: (_, random) => [{ kind: "freeze", host: random.below(3), forMs: 30_000 }],
  },
  {
    name: "host resumes from suspension with unkillable processes, watchdog device",
    assumption:
      "guests can be stopped when a host wakes, because the watchdog device's share of D_A elapsed during the suspension",
    profile: "lan-watchdog",
    faults: (spec, random) => {
      const host = random.below(3);
      const stuck = spec.guests.map((_, guest) => ({ kind: "unkillable" as const, host, guest }));
      return [...stuck, { kind: "freeze", host, forMs: 30_000 }];
    },
  },
  {
    name: "unkillable process, watchdog: none",
    assumption: "a hypervisor process can be killed, or a watchdog device resets the host",
    faults: (spec, random) => {
      const host = random.below(3);
      const stuck = spec.guests.map((_, guest) => ({ kind: "unkillable" as const, host, guest }));
      return [...stuck, { kind: "partition", side: [host], forMs: 30_000 }];
    },
  },
];

interface OutsideCost {
  readonly fleets: number;
  readonly doubled: number;
  /** Number of fleets in which the oracle found any violation. */
  readonly broken: number;
  readonly overlapMs: readonly number[];
}

function measureOutside(outside: AssumptionViolation, seeds: number): OutsideCost {
  let doubled = 0;
  let broken = 0;
  const overlapMs: number[] = [];
  for (let seed = 1; seed <= seeds; seed++) {
    const profile = outside.profile ?? "lan";
    const generated = generateFleet(seed, { hosts: 3, profile, timing: "ordinary" });
    const guests = generated.guests.map((guest) => {
      const onIsolated = guest.onIsolated.kind === "run" ? ({ kind: "pause" } as const) : guest.onIsolated;
      return { ...guest, mode: "quorum" as const, onIsolated, runsAlreadyOn: [] };
    });
    const random = Prng.stream(seed, outside.name);
    const fromMs = 20_000 + random.between(0, 5000);
    const faults: Fault[] = outside
      .faults(generated, random)
      .map((body, index) => ({ ...body, atMs: fromMs + index * cutAfterMs }));
    const spec = { ...generated, guests, faults, rho: profiles[profile].rho };
    const world = new World(spec);
    while (world.queue.runNext(endOfRun(spec))) {
      // Run to the end despite violations, in order to measure the length of the overlap.
    }
    world.oracle.executions.close();
    if (world.oracle.violations.length > 0) broken += 1;
    const overlaps = world.oracle.executions.overlaps.filter(
      ({ cause }) => cause === "protocol" || cause === "wake-up",
    );
    overlapMs.push(...overlaps.map(({ forMs }) => forMs));
    if (overlaps.length > 0) doubled += 1;
  }
  return { fleets: seeds, doubled, broken, overlapMs };
}

export function reportOutside(print: (line: string) => void, seeds = 100): boolean {
  const rows = outsideFaults.map((outside) => {
    const { fleets, doubled, broken, overlapMs } = measureOutside(outside, seeds);
    const { p50, max } = summarize(overlapMs);
    return [
      outside.name,
      outside.assumption,
      `${broken} of ${fleets}`,
      `${doubled} of ${fleets}`,
      inSeconds(p50),
      inSeconds(max),
    ];
  });
  print(`Outside the assumptions (3 hosts, profile lan, seeds 1 to ${seeds})`);
  print(
    table(["fault", "assumption that it breaks", "any invariant broken", "two copies", "overlap p50", "max"], rows),
  );
  return true;
}
