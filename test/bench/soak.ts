/**
 * `npm run bench -- --case soak [--quick]` creates and deletes 80,000 guests in 4,000 pushes. The heap, the state
 * directory and the snapshot must each reach a plateau. `--quick` runs 100 pushes, which is too short to judge a
 * plateau. `--rounds N` sets the number of pushes, which tells a slow warm-up from a leak.
 */
import { loadavg } from "node:os";
import { isMet, renderTargets, type Target } from "./figures.ts";
import { markdown } from "./markdown.ts";
import { growthPerName, type SoakSample, sum, warmUp } from "./plateau.ts";
import { Churn, drainAndCheck } from "./soak-churn.ts";
import { SoakFleet, type SoakHost } from "./soak-fleet.ts";

const namesPerPush = 20;
/** Churn pauses until deleted guests are forgotten, because a busy agent's heap includes work in progress. */
const roundsPerPause = 125;

/** The limits are in bytes per guest name. Each is well below the 300 bytes of one register. */
const gauges: readonly Gauge[] = [
  { what: "agent heap", limit: 100, rounds: 25, read: async (host) => ({ all: await host.heapBytes("agent") }) },
  {
    what: "agent heap without compiled code",
    limit: 100,
    rounds: 25,
    read: async (host) => ({ all: await host.heapBytes("agent", { withCode: false }) }),
  },
  { what: "dead-man heap", limit: 20, rounds: 25, read: async (host) => ({ all: await host.heapBytes("dead-man") }) },
  { what: "state directory", limit: 100, rounds: 1, read: async (host) => stateBytes(host) },
  { what: "/v1/snapshot", limit: 20, rounds: 25, read: async (host) => ({ all: (await host.snapshotText()).length }) },
];

interface Gauge {
  readonly what: string;
  readonly limit: number;
  readonly rounds: number;
  read(host: SoakHost): Promise<SoakSample["bytes"]>;
}

/** @returns whether every target is met */
export async function benchSoak(isQuick: boolean, rounds = isQuick ? 100 : 4_000): Promise<boolean> {
  const [load, beganMs] = [loadavg()[0]?.toFixed(1), performance.now()];
  const seconds = () => ((performance.now() - beganMs) / 1_000).toFixed(0);
  await using fleet = new SoakFleet();
  const churn = new Churn(fleet, namesPerPush);
  await churn.start();
  const series = gauges.map((gauge) => ({
    ...gauge,
    byHost: fleet.hosts.map((host) => ({ host, samples: [] as SoakSample[] })),
  }));
  const rows: string[][] = [];
  const left: string[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    await churn.addGuests();
    const pauses = round === rounds || (round > warmUp * rounds && round % roundsPerPause === 0);
    if (pauses) left.push(...(await drainAndCheck(churn, fleet)));
    const isRow = pauses || round % (rounds / 10) === 0;
    for (const { read, byHost } of series.filter((gauge) => isRow || round % gauge.rounds === 0))
      await Promise.all(
        byHost.map(async ({ host, samples }) => samples.push({ names: churn.names, bytes: await read(host) })),
      );
    if (!isRow) continue;
    const sizes = series.map(({ byHost }) =>
      Math.max(...byHost.map(({ samples }) => sum(Object.values(samples.at(-1)?.bytes ?? {})))),
    );
    const state = pauses ? "at rest" : "busy";
    rows.push([
      String(churn.names),
      String(churn.pushes),
      seconds(),
      state,
      ...sizes.map((bytes) => (bytes / 1_024).toFixed(0)),
    ]);
    process.stderr.write(`${rows.at(-1)?.join("\t")}\n`);
  }
  const plateaus = (isQuick ? [] : series).map(({ what, limit, byHost }): Target => {
    const seen = Math.max(...byHost.map(({ samples }) => growthPerName(samples)));
    return { what: `growth of ${what}`, limit, seen, unit: "bytes per name" };
  });
  const targets = [
    ...plateaus,
    { what: "kinds of state left of former guests", limit: 0, seen: left.length, unit: "" },
  ];
  process.stdout.write(
    markdown(["names", "pushes", "seconds", "fleet", ...gauges.map(({ what }) => `${what}, KiB`)], rows),
  );
  process.stdout.write(`\n${renderTargets(targets)}${left.map((line) => `${line}\n`).join("")}`);
  process.stdout.write(`The highest of three hosts; ${churn.pushes} pushes in ${seconds()} s; load before ${load}.\n`);
  return targets.every(isMet);
}

function stateBytes(host: SoakHost): SoakSample["bytes"] {
  const bytes = { database: 0, events: 0, other: 0 };
  for (const [path, size] of host.stateFiles())
    bytes[path.startsWith("store/level/") ? "database" : path.startsWith("events.") ? "events" : "other"] += size;
  return bytes;
}
