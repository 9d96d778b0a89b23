/**
 * `npm run bench -- --case soak [--quick]`: 20,000 guests come and go in 1,000 pushes, and heap, state directory and snapshot must reach
 * a plateau. `--quick` does a tenth, which is too short to judge one.
 */
import { loadavg } from "node:os";
import { isMet, renderTargets, type Target } from "./figures.ts";
import { markdown } from "./markdown.ts";
import { growthPerName } from "./plateau.ts";
import { Churn, leftOvers } from "./soak-churn.ts";
import { SoakFleet, type SoakHost } from "./soak-fleet.ts";

const namesPerPush = 20;
const pushesPerSample = 10;

/** Each limit, in bytes for each name, is well below the 300 that one register takes. */
const gauges = [
  { what: "agent heap", limit: 100, read: (host: SoakHost) => host.heapBytes("agent") },
  { what: "dead-man heap", limit: 20, read: (host: SoakHost) => host.heapBytes("dead-man") },
  { what: "state directory", limit: 100, read: async (host: SoakHost) => sum(host.stateFiles().values()) },
  { what: "/v1/snapshot", limit: 20, read: async (host: SoakHost) => (await host.snapshotText()).length },
];

/** @returns whether every target is met */
export async function benchSoak(isQuick: boolean): Promise<boolean> {
  const [load, beganMs] = [loadavg()[0]?.toFixed(1), performance.now()];
  const seconds = () => ((performance.now() - beganMs) / 1_000).toFixed(0);
  const rounds = isQuick ? 100 : 1_000;
  await using fleet = new SoakFleet();
  const churn = new Churn(fleet, namesPerPush);
  await churn.start();
  const samples: { readonly names: number; readonly byGauge: readonly (readonly number[])[] }[] = [];
  const rows: string[][] = [];
  for (let round = 1; round <= rounds; round += 1) {
    await churn.addGuests();
    if (round % pushesPerSample !== 0) continue;
    const byGauge = await Promise.all(gauges.map(({ read }) => Promise.all(fleet.hosts.map(read))));
    samples.push({ names: churn.names, byGauge });
    if (round % (rounds / 10) !== 0) continue;
    const sizes = byGauge.map((byHost) => (Math.max(...byHost) / 1_024).toFixed(0));
    rows.push([String(churn.names), String(churn.pushes), seconds(), ...sizes]);
    process.stderr.write(`${rows.at(-1)?.join("\t")}\n`);
  }
  await churn.drain();
  let left: readonly string[] = [];
  const isClean = async () => {
    left = await leftOvers(fleet);
    return left.length === 0;
  };
  await churn.until("former guests to be forgotten", isClean, 1_000).catch((error: unknown) => {
    if (left.length === 0) throw error;
  });
  const plateaus = gauges.map(({ what, limit }, gauge): Target => {
    const ofHost = (host: number) =>
      samples.map(({ names, byGauge }) => ({ names, bytes: byGauge[gauge]?.[host] ?? 0 }));
    const seen = Math.max(...fleet.hosts.map((_, host) => growthPerName(ofHost(host))));
    return { what: `growth of ${what}`, limit, seen, unit: "bytes per name" };
  });
  const targets = [
    ...(isQuick ? [] : plateaus),
    { what: "kinds of state left of former guests", limit: 0, seen: left.length, unit: "" },
  ];
  process.stdout.write(markdown(["names", "pushes", "seconds", ...gauges.map(({ what }) => `${what}, KiB`)], rows));
  process.stdout.write(`\n${renderTargets(targets)}${left.map((line) => `${line}\n`).join("")}`);
  process.stdout.write(`The highest of three hosts; ${churn.pushes} pushes in ${seconds()} s; load before ${load}.\n`);
  return targets.every(isMet);
}

function sum(values: Iterable<number>): number {
  return [...values].reduce((total, value) => total + value, 0);
}
