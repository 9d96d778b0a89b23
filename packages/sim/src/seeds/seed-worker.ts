import { parentPort, workerData } from "node:worker_threads";
import { mutantNamed } from "../mutants/all.ts";
import type { DataFigures } from "../oracle/data.ts";
import type { DrawOptions } from "./draw-fleet.ts";
import { drawFleet } from "./draw-fleet.ts";
import { runFleet } from "./run-fleet.ts";

/** One worker of a long run: takes blocks of seeds and answers with their sums, or with the first seed that failed. */
export interface SeedBlock {
  readonly first: number;
  readonly count: number;
}

/** Sums over a block of seeds. */
export interface BlockResult extends SeedBlock {
  readonly failed: number | undefined;
  readonly virtualMs: number;
  readonly events: number;
  readonly takeovers: number;
  readonly data: DataFigures;
}

/** What every block of a run has in common. */
export interface SeedWorkerData {
  readonly draw: DrawOptions;
  readonly mutant: string | undefined;
}

/** Runs a block of seeds in this thread. */
export function runBlock(block: SeedBlock, { draw, mutant }: SeedWorkerData): BlockResult {
  const world = mutant === undefined ? {} : mutantNamed(mutant).world;
  let virtualMs = 0;
  let events = 0;
  let takeovers = 0;
  const data: DataFigures = { windowsMs: [], staleInWindow: 0 };
  for (let seed = block.first; seed < block.first + block.count; seed++) {
    const result = runFleet(drawFleet(seed, draw), world);
    virtualMs += result.virtualMs;
    events += result.events;
    takeovers += result.takeovers;
    data.windowsMs.push(...result.data.windowsMs);
    data.staleInWindow += result.data.staleInWindow;
    if (result.violation !== undefined) return { ...block, failed: seed, virtualMs, events, takeovers, data };
  }
  return { ...block, failed: undefined, virtualMs, events, takeovers, data };
}

parentPort?.on("message", (block: SeedBlock) => {
  parentPort?.postMessage(runBlock(block, workerData as SeedWorkerData));
});
