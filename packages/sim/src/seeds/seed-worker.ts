/** A worker thread of a long run, which receives blocks of seeds and responds with their totals. */
import { parentPort, workerData } from "node:worker_threads";
import type { DataFigures } from "../oracle/data.ts";
import type { Violation } from "../oracle/violation.ts";
import { type GeneratorOptions, generateFleet } from "./generate-fleet.ts";
import { runFleet } from "./run-fleet.ts";

export interface SeedBlock {
  readonly first: number;
  readonly count: number;
}

export interface SeedSums {
  ran: number;
  virtualMs: number;
  events: number;
  takeovers: number;
  readonly failures: { readonly seed: number; readonly violation: Violation }[];
  readonly data: DataFigures;
  /** How often each cause explained a pause or termination. */
  readonly causes: Record<string, number>;
}

/** Settings shared by all blocks of a run. */
export interface SeedWorkerData {
  readonly draw: GeneratorOptions;
  /** Whether to continue after a violation. */
  readonly keepGoing: boolean;
}

export function emptySums(): SeedSums {
  const data = { windowsMs: [], staleInWindow: 0 };
  return { ran: 0, virtualMs: 0, events: 0, takeovers: 0, failures: [], data, causes: {} };
}

export function addSums(sums: SeedSums, more: Readonly<SeedSums>): void {
  for (const key of ["ran", "virtualMs", "events", "takeovers"] as const) sums[key] += more[key];
  sums.failures.push(...more.failures);
  sums.data.windowsMs.push(...more.data.windowsMs);
  sums.data.staleInWindow += more.data.staleInWindow;
  for (const [cause, count] of Object.entries(more.causes)) sums.causes[cause] = (sums.causes[cause] ?? 0) + count;
}

/** Runs a block of seeds in this thread. */
export function runBlock({ first, count }: SeedBlock, { draw, keepGoing }: SeedWorkerData): SeedSums {
  const sums = emptySums();
  for (let seed = first; seed < first + count && (keepGoing || sums.failures.length === 0); seed++)
    addSums(sums, sumsOf(seed, draw));
  return sums;
}

function sumsOf(seed: number, draw: GeneratorOptions): SeedSums {
  try {
    const { violation, ...result } = runFleet(generateFleet(seed, draw));
    return { ...result, ran: 1, failures: violation === undefined ? [] : [{ seed, violation }] };
  } catch (error) {
    const violation = { code: "CORE_THREW", atMs: 0, text: `the simulator threw: ${String(error)}` } as const;
    return { ...emptySums(), ran: 1, failures: [{ seed, violation }] };
  }
}

parentPort?.on("message", (block: SeedBlock) => {
  parentPort?.postMessage(runBlock(block, workerData as SeedWorkerData));
});
