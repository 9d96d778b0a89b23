/** Measures convergence in a long-lived process, as in the agent, without Node startup or connection setup. */
import { BerthHost } from "@berth/agent/converge/converge";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import type { Fleet } from "./fleet.ts";
import { median } from "./process.ts";

/** Medians of the same number of alternating runs against the same daemon. */
export interface WarmTimes {
  readonly passSeconds: number;
  readonly bulkStatsSeconds: number;
}

/** Times a convergence run with nothing to do, and the one bulk stats call that every run needs. */
export async function measureWarmPass(
  fleet: Fleet,
  policy: string,
  stateDir: string,
  runs: number,
): Promise<WarmTimes> {
  const config = { ...defaultConfig, uris: { test: fleet.uri }, stateDir };
  await using host = new BerthHost({ config });
  const pass = async (): Promise<void> => {
    const { counts } = await host.converge({ files: [policy], ignoreLocks: true });
    if (counts.kept !== fleet.count) throw new Error(`not a pass with nothing to do: ${JSON.stringify(counts)}`);
  };
  const stats = async (): Promise<void> => {
    await fleet.connection.domains.allStats({ state: true });
  };
  // The first runs fill caches and warm up the JIT compiler.
  for (let run = 0; run < 3; run += 1) {
    await pass();
    await stats();
  }
  const passTimes: number[] = [];
  const statsTimes: number[] = [];
  for (let run = 0; run < runs; run += 1) {
    passTimes.push(await secondsOf(pass));
    statsTimes.push(await secondsOf(stats));
  }
  return { passSeconds: median(passTimes), bulkStatsSeconds: median(statsTimes) };
}

async function secondsOf(action: () => Promise<void>): Promise<number> {
  const began = performance.now();
  await action();
  return (performance.now() - began) / 1000;
}
