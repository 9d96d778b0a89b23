import type { Target } from "./figures.ts";
import { median } from "./fleet-figures.ts";
import { ProcessFleet } from "./process-fleet.ts";
import { viewTargetsOf } from "./views.ts";

export interface IdleCase {
  /** Number of peers of each host, which is the fleet size minus one. */
  readonly peers: number;
  readonly guests: number;
}

/** Resource usage of an idle host: medians and maxima over all hosts. Written to the benchmark's JSON output. */
export interface IdleCost extends IdleCase {
  /** The agent's resident memory. */
  readonly memoryMib: number;
  readonly memoryMaxMib: number;
  /** The agent's CPU usage as a fraction of one core (0.02 is 2%). */
  readonly core: number;
  readonly coreMax: number;
  /** The dead-man's resident memory, measured on the one host that runs it. */
  readonly deadManMib: number;
  readonly deadManCore: number;
  /** Combined memory of the agent and the dead-man on that host. Shared pages count once. */
  readonly togetherMib: number;
  /** Time from deploying the policy until every guest runs. */
  readonly settledSeconds: number;
}

/** Measures once every guest runs and CPU usage is steady. The hosts' state and logs remain in `directory`. */
export async function measureIdle(directory: string, size: IdleCase, windowSeconds: number): Promise<IdleCost> {
  await using fleet = await ProcessFleet.start(directory, size.peers);
  const settledSeconds = await fleet.promise(size.guests);
  await fleet.untilRecorded(size.guests);
  await fleet.untilSteady();
  const [agents, deadMen] = await Promise.all([
    fleet.measure("agent", windowSeconds),
    fleet.measure("dead-man", windowSeconds),
  ]);
  return {
    ...size,
    memoryMib: median(agents.memories),
    memoryMaxMib: Math.max(...agents.memories),
    core: median(agents.cores),
    coreMax: Math.max(...agents.cores),
    deadManMib: median(deadMen.memories),
    deadManCore: median(deadMen.cores),
    togetherMib: fleet.combinedMemoryMib,
    settledSeconds,
  };
}

export async function measureStatusRequests(directory: string, size: IdleCase): Promise<readonly Target[]> {
  await using fleet = await ProcessFleet.start(directory, size.peers);
  await fleet.promise(size.guests);
  await fleet.untilSteady();
  return await viewTargetsOf(fleet.firstSocket, `${size.peers + 1} real agents and ${size.guests} guests`);
}

export async function measureGrowth(directory: string, { peers, guests }: IdleCase): Promise<readonly Target[]> {
  await using fleet = await ProcessFleet.start(directory, peers);
  await fleet.untilSteady();
  const lostBefore = fleet.leasesLost;
  const seconds = (await fleet.promise(guests)).toFixed(0);
  await fleet.untilSteady();
  const size = `${guests} guests on ${peers + 1} agents, started in ${seconds} s`;
  const maxLoadRatio = (Math.max(...(await fleet.loads())) * (peers + 1)) / guests;
  return [
    { what: `${size}: leases lost`, limit: 0, seen: fleet.leasesLost - lostBefore, unit: "" },
    { what: `${size}: highest host load relative to the mean`, limit: 1.5, seen: maxLoadRatio, unit: "x" },
  ];
}
