/**
 * A policy may take its time: commands that wait for something, lists that multiply. The agent's thread keeps the leases of guests meanwhile, so
 * there it evaluates only what is done at once, and leaves the rest to a thread that exists for that one evaluation.
 */
import type { HostFacts } from "@berth/policy";
import { type EvaluationHooks, failedLoad } from "./policy-evaluation.ts";
import type { PolicyLoad, PolicyLoadInit } from "./policy-load-types.ts";

/** How long the agent's own thread evaluates. @default 250 ms: a lease lasts seconds */
const promptMs = 250;
/** How long the other one may take, commands included. @default 5 minutes */
const besidesMs = 5 * 60_000;
/** What the other one may use. @default 512 MiB: 10,000 guests take a fifth of it */
const besidesMib = 512;

/** Ends an evaluation that is better done in another thread. */
export class TakesLong extends Error {}

/** Evaluates with hooks that throw {@link TakesLong} as soon as a command is to run or the time is up. */
export function withoutDelay(evaluate: (hooks: EvaluationHooks) => PolicyLoad): PolicyLoad {
  const began = performance.now();
  return evaluate({
    onProgress: () => {
      if (performance.now() - began > promptMs) throw new TakesLong();
    },
    onCommand: () => {
      throw new TakesLong();
    },
  });
}

export interface BesidesRequest {
  readonly init: PolicyLoadInit;
  readonly facts: HostFacts;
}

export interface BesidesAnswer {
  readonly load: PolicyLoad;
  readonly paths: readonly string[];
  /** False where the next evaluation may come to something else although no file has changed. */
  readonly isRepeatable: boolean;
}

export async function evaluateBesides(init: PolicyLoadInit, facts: HostFacts): Promise<BesidesAnswer> {
  const request: BesidesRequest = { init, facts };
  // The bundle has the thread's file beside its own, and so have the sources.
  const file = import.meta.url.endsWith(".ts") ? "./policy-thread.ts" : "./policy-thread.mjs";
  // Only here: most policies never need a thread.
  const { Worker } = await import("node:worker_threads");
  const worker = new Worker(new URL(file, import.meta.url), {
    workerData: request,
    resourceLimits: { maxOldGenerationSizeMb: besidesMib },
  });
  const { promise, resolve, reject } = Promise.withResolvers<BesidesAnswer | "too-long">();
  const timer = setTimeout(() => resolve("too-long"), besidesMs);
  worker.once("message", resolve);
  worker.once("error", reject);
  try {
    const answer = await promise;
    if (answer === "too-long") return stopped(init, `it takes longer than ${besidesMs / 60_000} minutes`);
    return answer;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
    return stopped(init, `it takes more than ${besidesMib} MiB of memory`);
  } finally {
    clearTimeout(timer);
    await worker.terminate();
  }
}

/** The answer of a thread that had to be ended. It counts until the policy changes. */
function stopped({ files, config }: PolicyLoadInit, why: string): BesidesAnswer {
  const file = files[0] ?? config.policyPath;
  const load = failedLoad({
    severity: "error",
    code: "POLICY_EVALUATION_TOO_LONG",
    message: `the evaluation of this policy was stopped: ${why}`,
    position: { file, line: 1, column: 1 },
  });
  return { load, paths: [file], isRepeatable: true };
}
