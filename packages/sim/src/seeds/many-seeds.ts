import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import {
  addTotals,
  emptyTotals,
  runBlock,
  type SeedBlock,
  type SeedTotals,
  type SeedWorkerData,
} from "./seed-worker.ts";

/** Totals of a run over many seeds. Failures are sorted by seed. */
export interface ManySeeds extends SeedTotals {
  realMs: number;
}

export interface ManySeedsInit extends SeedWorkerData, SeedBlock {
  /** Number of threads. @default one per core, or 1 for a short run */
  readonly jobs?: number;
  readonly onProgress?: (soFar: ManySeeds, block: SeedTotals) => void;
}

const blockSize = 20;

/** Runs seeds `first` to `first + count - 1`, on all cores when there are many. */
export async function runManySeeds(init: ManySeedsInit): Promise<ManySeeds> {
  const { generatorOptions: draw, keepGoing } = init;
  const jobs = init.jobs ?? (init.count < 2 * blockSize ? 1 : availableParallelism());
  const startedMs = performance.now();
  const total = { ...emptyTotals(), realMs: 0 };
  const blocks = blocksOf(init);
  const work = async (run: (block: SeedBlock) => SeedTotals | Promise<SeedTotals>): Promise<void> => {
    for (const block of blocks) {
      const totals = await run(block);
      addTotals(total, totals);
      total.realMs = performance.now() - startedMs;
      init.onProgress?.(total, totals);
      if (!keepGoing && total.failures.length > 0) return;
    }
  };
  const workInThread = async (): Promise<void> => {
    const workerData: SeedWorkerData = { generatorOptions: draw, keepGoing };
    await using worker = new Worker(new URL("./seed-worker.ts", import.meta.url), { workerData });
    await work(async (block) => {
      worker.postMessage(block);
      return (await once(worker, "message"))[0];
    });
  };
  if (jobs === 1) await work((block) => runBlock(block, init));
  else await Promise.all(Array.from({ length: jobs }, workInThread));
  total.failures.sort((a, b) => a.seed - b.seed);
  return total;
}

function* blocksOf({ first, count }: SeedBlock): Generator<SeedBlock> {
  for (let done = 0; done < count; done += blockSize) {
    yield { first: first + done, count: Math.min(blockSize, count - done) };
  }
}
