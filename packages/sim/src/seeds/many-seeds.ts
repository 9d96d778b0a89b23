import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import { generateFleet } from "./generate-fleet.ts";
import type { GeneratorOptions } from "./generator-options.ts";
import { addTotals, emptyTotals, type SeedTotals, totalsOf } from "./seed-worker.ts";

/** Totals of a run over many seeds. Failures are sorted by seed. */
export interface ManySeeds extends SeedTotals {
  realMs: number;
}

export interface ManySeedsInit {
  readonly first: number;
  readonly count: number;
  readonly generatorOptions: GeneratorOptions;
  readonly keepGoing: boolean;
  /** Number of threads. @default one per core, or 1 for a short run */
  readonly jobs?: number;
  /** Called after each seed. */
  readonly onProgress?: (soFar: ManySeeds, latest: SeedTotals) => void;
}

/** Below this number of seeds, a second thread costs more to warm up than it saves. */
const parallelMin = 40;

/**
 * Orders the seeds so that a long run reports its violations early. Small fleets run fastest, and those with many kinds
 * of faults fail most often.
 */
export function seedsInOrder(first: number, count: number, options: GeneratorOptions): number[] {
  const seeds = Array.from({ length: count }, (_, index) => {
    const { seed, faults, hosts } = generateFleet(first + index, options);
    return { seed, priority: new Set(faults.map(({ kind }) => kind)).size ** 2 / hosts };
  });
  return seeds.sort((a, b) => b.priority - a.priority).map(({ seed }) => seed);
}

/** Runs seeds `first` to `first + count - 1`, on all cores when there are many. */
export async function runManySeeds(init: ManySeedsInit): Promise<ManySeeds> {
  const { first, count, generatorOptions, keepGoing } = init;
  const jobs = init.jobs ?? (count < parallelMin ? 1 : availableParallelism());
  const startedMs = performance.now();
  const total = { ...emptyTotals(), realMs: 0 };
  const remaining = seedsInOrder(first, count, generatorOptions).values();
  const work = async (run: (seed: number) => SeedTotals | Promise<SeedTotals>): Promise<void> => {
    for (const seed of remaining) {
      if (!keepGoing && total.failures.length > 0) return;
      const totals = await run(seed);
      addTotals(total, totals);
      total.realMs = performance.now() - startedMs;
      init.onProgress?.(total, totals);
    }
  };
  const workInThread = async (): Promise<void> => {
    await using worker = new Worker(new URL("./seed-worker.ts", import.meta.url), { workerData: generatorOptions });
    await work(async (seed) => {
      worker.postMessage(seed);
      return (await once(worker, "message"))[0];
    });
  };
  if (jobs === 1) await work((seed) => totalsOf(seed, generatorOptions));
  else await Promise.all(Array.from({ length: jobs }, workInThread));
  total.failures.sort((a, b) => a.seed - b.seed);
  return total;
}
