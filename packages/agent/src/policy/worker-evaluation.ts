/**
 * A policy may take its time: commands that wait for something, lists that multiply. The agent's main thread must run the protocol meanwhile, so
 * there it evaluates only what is done at once, and leaves the rest to a thread that exists for that one evaluation.
 */
import type { HostFacts, PolicyWorld } from "@berth/policy";
import { diskHost, riskyMountOf } from "@berth/storage";
import { beforeEachPath, stampOfStatus, statPath, unknownStamp } from "./path-stamps.ts";
import { type EvaluationHooks, failedLoad } from "./policy-evaluation.ts";
import type { PolicyLoad, PolicyLoadInit } from "./policy-load-types.ts";
import type { EvaluationInputs } from "./policy-memo.ts";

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

/** A world that throws {@link TakesLong} instead of touching a mount that can hang. */
export function withoutRiskyMounts(world: PolicyWorld): PolicyWorld {
  const host = diskHost();
  return beforeEachPath(world, (path) => {
    if (riskyMountOf(path, host) !== undefined) throw new TakesLong();
  });
}

/** The thread is about to touch a mount that can hang, and waits until `responds[0]` is 1. */
export interface ProbeRequest {
  readonly path: string;
  readonly responds: Int32Array;
}

export interface BesidesRequest {
  readonly init: PolicyLoadInit;
  readonly facts: HostFacts;
}

export interface BesidesAnswer {
  readonly load: PolicyLoad;
  readonly inputs: EvaluationInputs;
}

export async function evaluateInWorker(init: PolicyLoadInit, facts: HostFacts): Promise<BesidesAnswer> {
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
  worker.on("message", (message: BesidesAnswer | ProbeRequest) => {
    if ("load" in message) resolve(message);
    else answerProbe(message).then((failed) => failed && resolve(failed), reject);
  });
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

/** Lets the thread go on, or else returns the evaluation's result: with a file that may or may not exist, a policy has no meaning. */
async function answerProbe({ path, responds }: ProbeRequest): Promise<BesidesAnswer | undefined> {
  const status = await statPath(path);
  if (status.is !== "unknown") {
    Atomics.store(responds, 0, 1);
    Atomics.notify(responds, 0);
    return undefined;
  }
  const load = failedLoad({
    severity: "error",
    code: "POLICY_FILE_UNREADABLE",
    message: `the policy depends on this path, which cannot be inspected: ${status.why}`,
    position: { file: path, line: 1, column: 1 },
  });
  return { load, inputs: { stamps: new Map([[path, unknownStamp]]), kernelPaths: [], isRepeatable: false } };
}

/** The answer of a thread that had to be ended. It counts until the policy changes. */
async function stopped({ files, config }: PolicyLoadInit, why: string): Promise<BesidesAnswer> {
  const file = files[0] ?? config.policyPath;
  const load = failedLoad({
    severity: "error",
    code: "POLICY_EVALUATION_TOO_LONG",
    message: `the evaluation of this policy was stopped: ${why}`,
    position: { file, line: 1, column: 1 },
  });
  const stamp = stampOfStatus(await statPath(file));
  return { load, inputs: { stamps: new Map([[file, stamp]]), kernelPaths: [], isRepeatable: true } };
}
