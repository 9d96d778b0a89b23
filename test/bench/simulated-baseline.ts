/** `--case simulated-baseline`: compares the virtual time of failovers with another checkout's, over the same seeds. */
import { join, resolve } from "node:path";
import { type Conditions, measureFailover } from "../../packages/sim/src/measure/failover.ts";
import type { World } from "../../packages/sim/src/world/world.ts";
import { renderTargets, type Target } from "./figures.ts";
import { markdown, markdownRow } from "./markdown.ts";

const recorded = { count: 30, data: { storage: "shared", firmware: false } } as const;

const rows: readonly (Conditions & { readonly what: string; readonly limit: number })[] = [
  { what: "6 guests", limit: 1.03 },
  { what: "6 guests, 10 % lost", limit: 1.1, loss: 0.1 },
  { what: "30 guests with records", limit: 1.03, guests: recorded },
  { what: "30 guests with records, 10 % lost", limit: 1.1, guests: recorded, loss: 0.1 },
];

export async function benchSimulatedBaseline(directory: string | undefined, seeds: number): Promise<readonly Target[]> {
  if (directory === undefined) throw new Error("--case simulated-baseline needs --checkout DIRECTORY");
  const checkout = resolve(directory);
  const other: { World: typeof World } = await import(join(checkout, "packages/sim/src/world/world.ts"));
  process.stdout.write(markdown([`Failover over ${seeds} seeds`, "This checkout", checkout, "Ratio"], []));
  const targets = rows.map(({ what, limit, ...conditions }) => {
    const current = measureFailover("lan", seeds, conditions);
    const before = measureFailover("lan", seeds, { ...conditions, world: other.World });
    for (const figure of ["mean", "p50", "p95"] as const) {
      const times = [current, before].map((summary) => `${summary[figure].toFixed(0)} ms`);
      process.stdout.write(
        markdownRow([`${what}, ${figure}`, ...times, (current[figure] / before[figure]).toFixed(3)]),
      );
    }
    return { what: `mean failover, ${what}`, limit, seen: current.mean / before.mean, unit: "x" };
  });
  process.stdout.write(`\n${renderTargets(targets)}`);
  return targets;
}
