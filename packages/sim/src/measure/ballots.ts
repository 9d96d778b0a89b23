/** Counts the work of failovers and adoptions, with fast and with slow voters. All figures are exact. */
import type { Message } from "@berth/claims";
import { type Fault, forEverMs } from "../faults/faults.ts";
import type { Violation } from "../oracle/violation.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import { largeFleet } from "./growth.ts";
import { inSeconds, table } from "./statistics.ts";

export interface Work {
  /** Virtual time until the work was done, or infinity if that took more than two minutes. */
  readonly ms: number;
  /** The PREPAREs that were sent to the first voter. */
  readonly prepares: number;
  /** The different ballots among them. */
  readonly ballots: number;
  /** The registers that this voter has written. */
  readonly writes: number;
  readonly violation?: Violation;
}

type Count = Exclude<keyof Work, "violation">;

export interface Slowness {
  readonly syncMs?: number;
  readonly requestMs?: number;
  readonly stallMs?: number;
}

const limitMs = 120_000;
const settledMs = 20_000;

/** The second host, a voter, loses power at the moment at which all hosts become slow. They stay slow. */
export function failoverWork(hosts: number, guests: number, { syncMs = 0, requestMs, stallMs = 0 }: Slowness): Work {
  const lasting = { atMs: settledMs, forMs: forEverMs };
  const faults = [...Array(hosts).keys()].flatMap((host): Fault[] => [
    { ...lasting, kind: "slow-disk", host, slowMs: syncMs },
    ...(requestMs === undefined ? [] : [{ ...lasting, kind: "slow-requests", host, requestMs, stallMs } as const]),
  ]);
  const spec = {
    ...fleetWithData(hosts, guests),
    faults: [...faults, { ...lasting, kind: "power-loss", host: 1 } as const],
  };
  return countWork(spec, settledMs, ({ oracle }) =>
    spec.guests.every(({ name }) => oracle.executions.copiesOf(name).length > 0),
  );
}

/** One of three hosts already runs all guests. The work ends when a majority has the record of each. */
export function adoptionWork(guests: number): Work {
  const fleet = fleetWithData(3, guests);
  const spec = { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, runsAlreadyOn: [0] })) };
  return countWork(spec, 0, (world) =>
    spec.guests.every(({ name }) => world.machineAt(0).agent?.core.guest(name)?.record?.isPending === false),
  );
}

function fleetWithData(hosts: number, count: number): FleetSpec {
  const spec = largeFleet(hosts, count);
  const data = { storage: "shared", firmware: false } as const;
  const guests = spec.guests.map((guest) => ({ ...guest, data, comesLater: false, memoryMib: 1024 }));
  return { ...spec, guests, memoryGib: count, voters: spec.voters.slice(0, hosts) };
}

function countWork(spec: FleetSpec, fromMs: number, isDone: (world: World) => boolean): Work {
  const ballots: string[] = [];
  let writes = 0;
  const onMessage = (to: number, message: Message): void => {
    if (to === 0 && message.kind === "prepare" && world.queue.nowMs >= fromMs)
      ballots.push(JSON.stringify(message.ballot));
  };
  const onWritten = (node: number, key: string): void => {
    if (node === 0 && key.startsWith("voter-register/") && world.queue.nowMs >= fromMs) writes += 1;
  };
  const world: World = new World(spec, { steadyHypervisors: true, onMessage, onWritten });
  let ms = 0;
  do {
    ms += 100;
    world.runUntil(fromMs + ms);
  } while (ms <= limitMs && !isDone(world));
  const [violation] = world.oracle.violations;
  return {
    ms: ms > limitMs ? Number.POSITIVE_INFINITY : ms,
    prepares: ballots.length,
    ballots: new Set(ballots).size,
    writes,
    ...(violation && { violation }),
  };
}

const cases: readonly {
  readonly what: string;
  readonly run: () => Work;
  readonly target?: Partial<Record<Count, number>>;
}[] = [
  { what: "3 hosts, 30 guests", run: () => failoverWork(3, 30, {}) },
  { what: "the same, syncs of 300 ms", run: () => failoverWork(3, 30, { syncMs: 300 }) },
  {
    what: "the same, syncs of 1 s",
    run: () => failoverWork(3, 30, { syncMs: 1_000 }),
    target: { ms: 30_000, prepares: 30 },
  },
  { what: "the same, syncs of 3 s", run: () => failoverWork(3, 30, { syncMs: 3_000 }) },
  { what: "16 hosts, 320 guests, 30 ms per request", run: () => failoverWork(16, 320, { requestMs: 30 }) },
  {
    what: "the same, one stall of 10 s",
    run: () => failoverWork(16, 320, { requestMs: 30, stallMs: 10_000 }),
    target: { ms: 25_000, prepares: 250 },
  },
  { what: "one host adopts 15 guests", run: () => adoptionWork(15), target: { ballots: 4 } },
];

export function reportBallots(print: (line: string) => void): boolean {
  const rows = cases.map(({ what, run, target = {} }) => {
    const work = run();
    const limits = Object.entries(target) as [Count, number][];
    if (work.violation !== undefined) print(`${what}: ${work.violation.code}: ${work.violation.text}`);
    const isMet =
      work.violation === undefined && Number.isFinite(work.ms) && limits.every(([name, limit]) => work[name] <= limit);
    const wanted = `${limits.map(([name, limit]) => `${limit} ${name}`).join(", ") || "-"}${isMet ? "" : " MISSED"}`;
    return {
      isMet,
      cells: [what, inSeconds(work.ms), `${work.prepares}`, `${work.ballots}`, `${work.writes}`, wanted],
    };
  });
  print(
    "The failover of one host, or an adoption, as the first voter sees it (profile lan, guests with state records)",
  );
  print(
    table(
      ["what", "done after", "PREPAREs", "ballots", "register writes", "target"],
      rows.map(({ cells }) => cells),
    ),
  );
  return rows.every(({ isMet }) => isMet);
}
