/** Spreads batches over threads, each with its own connection to the export. */

import { once } from "node:events";
import { availableParallelism } from "node:os";
import { type MessagePort, Worker } from "node:worker_threads";
import { AgentError } from "@berth/runtime/agent-error";
import { type Batch, ClusterReader, type ReadBatch } from "./cluster-reader.ts";
import { threadsMax } from "./clusters.ts";
import type { NbdAddress } from "./nbd-client.ts";

/** A thread costs as much as reading 10 MiB, so a small increment gets none. */
const clustersBeforeThreads = 1_024;

type Reader = (batch: Batch) => Promise<ReadBatch>;

export class ReaderPool implements AsyncDisposable {
  readonly #source: NbdAddress;
  readonly #entry: string;
  readonly #own: Promise<ClusterReader>;
  readonly #workers: Worker[] = [];
  #readers: Reader[];
  #clusters = 0;
  #turn = 0;

  /** @param entry the module whose threads call `serveBatches` */
  constructor(source: NbdAddress, entry: string) {
    [this.#source, this.#entry, this.#own] = [source, entry, ClusterReader.open(source)];
    this.#own.catch(() => {});
    this.#readers = [inTurn(async (batch) => (await this.#own).read(batch))];
  }

  /** How many batches keep every reader busy. */
  get depth(): number {
    return 2 * this.#readers.length;
  }

  read(batch: Batch): Promise<ReadBatch> {
    this.#clusters += batch.isZero ? 0 : batch.count;
    if (this.#clusters > clustersBeforeThreads && this.#workers.length === 0 && availableParallelism() > 1)
      this.#readers = Array.from({ length: Math.min(availableParallelism(), threadsMax) }, () => this.#startThread());
    this.#turn = (this.#turn + 1) % this.#readers.length;
    return (this.#readers[this.#turn] as Reader)(batch);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.terminate()));
    (await this.#own.catch(() => undefined))?.[Symbol.dispose]();
  }

  #startThread(): Reader {
    // A small young generation frees the compressor's buffers before they add up.
    const resourceLimits = { maxYoungGenerationSizeMb: 2 };
    const worker = new Worker(this.#entry, { workerData: this.#source, resourceLimits });
    const waiting: PromiseWithResolvers<ReadBatch>[] = [];
    const ended = once(worker, "exit").then(() =>
      Promise.reject(new AgentError("OPERATION_FAILED", "a thread has ended")),
    );
    ended.catch((error: unknown) => {
      for (const each of waiting.splice(0)) each.reject(error);
    });
    worker.on("message", (result: ReadBatch) => waiting.shift()?.resolve(result));
    this.#workers.push(worker);
    return (batch) => {
      const result = Promise.withResolvers<ReadBatch>();
      if (worker.threadId < 0) return ended;
      waiting.push(result);
      worker.postMessage(batch);
      return result.promise;
    };
  }
}

/** Runs in a thread. A failure ends it, and reaches the pool as its error. */
export async function serveBatches(source: NbdAddress, port: MessagePort): Promise<void> {
  const reader = await ClusterReader.open(source);
  const read = inTurn((batch) => reader.read(batch));
  port.on("message", async (batch: Batch) => {
    const result = await read(batch);
    port.postMessage(result, [result.frames.buffer]);
  });
}

function inTurn(read: Reader): Reader {
  let last: Promise<unknown> = Promise.resolve();
  return (batch) => {
    const result = last.then(() => read(batch));
    last = result;
    return result;
  };
}
