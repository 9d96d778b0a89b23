/**
 * Evaluates slow policies in a worker thread: commands can block and list expansion can be large, while the main thread
 * must keep running the protocol.
 */
import { getPriority } from "node:os";
import type { HostFacts, PolicyWorld } from "@berth/policy";
import { canHang, diskHost, riskyMountOf } from "@berth/storage";
import { stampOfStatus, statPath, unknownStamp } from "./path-stamps.ts";
import { type EvaluationHooks, failedLoad } from "./policy-evaluation.ts";
import type { PolicyLoad, PolicyLoadInit } from "./policy-load-types.ts";
import { takeThread } from "./policy-worker.ts";
import { beforeEachPath, type EvaluationInputs } from "./watched-world.ts";

/** Time limit for an evaluation, or a parse, on the main thread. @default 250 ms: a lease lasts seconds */
const mainThreadMaxMs = 250;
const ownThreadMaxMs = 20_000;
/** Time limit for evaluation in the worker, including commands. @default 5 minutes */
const workerMaxMs = 5 * 60_000;
/** Heap limit of the worker. @default 512 MiB: 10,000 guests take a fifth of it */
const workerMaxMib = 512;

/** Aborts an evaluation on the main thread so that a worker can redo it. */
export class EvaluationTooSlow extends Error {}

function giveUp(): never {
  throw new EvaluationTooSlow();
}

/** Returns a callback that aborts the work once it has kept this thread busy for too long. */
export function timeLimit(limitMs = mainThreadMaxMs): () => void {
  const endMs = performance.now() + limitMs;
  return () => performance.now() > endMs && giveUp();
}

/** @param isOwnThread whether this thread has no other work, so that only what may hang needs a worker */
export function evaluateIfFast(evaluate: (hooks: EvaluationHooks) => PolicyLoad, isOwnThread = false): PolicyLoad {
  return evaluate({ onProgress: timeLimit(isOwnThread ? ownThreadMaxMs : mainThreadMaxMs), onCommand: giveUp });
}

export function withoutRiskyMounts(world: PolicyWorld): PolicyWorld {
  const host = diskHost();
  return beforeEachPath(world, (path) => {
    if (riskyMountOf(path, host) !== undefined) throw new EvaluationTooSlow();
  });
}

/** Sent by the worker before it accesses a mount that can hang. The worker then waits until `responds[0]` is 1. */
export interface ProbeRequest {
  readonly path: string;
  readonly responds: Int32Array;
}

export interface WorkerRequest {
  readonly init: PolicyLoadInit;
  readonly facts: HostFacts;
  readonly hasRiskyMounts: boolean;
}

export interface WorkerResponse {
  readonly load: PolicyLoad;
  readonly inputs: EvaluationInputs;
}

export async function evaluateInWorker(init: PolicyLoadInit, facts: HostFacts): Promise<WorkerResponse> {
  const request: WorkerRequest = { init, facts, hasRiskyMounts: diskHost().mounts.some(canHang) };
  // The lower priority lets lease renewal come first when CPU is scarce.
  const { worker, heapMib } = await takeThread({ heapMib: workerMaxMib, priority: Math.min(19, getPriority() + 10) });
  const { promise, resolve, reject } = Promise.withResolvers<WorkerResponse | "too-long">();
  const timer = setTimeout(() => resolve("too-long"), workerMaxMs);
  worker.on("message", (message: WorkerResponse | ProbeRequest) => {
    if ("load" in message) resolve(message);
    else handleProbe(message).then((failed) => failed && resolve(failed), reject);
  });
  worker.once("error", reject);
  worker.postMessage(request);
  try {
    const response = await promise;
    if (response === "too-long") return stopped(init, `it takes longer than ${workerMaxMs / 60_000} minutes`);
    return response;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_WORKER_OUT_OF_MEMORY") throw error;
    return stopped(init, `it takes more than ${heapMib} MiB of memory`);
  } finally {
    clearTimeout(timer);
    // The main thread is about to need memory for the result.
    await worker.terminate();
  }
}

/** Fails the load if the path cannot be inspected, because the policy's result would be undefined. */
async function handleProbe({ path, responds }: ProbeRequest): Promise<WorkerResponse | undefined> {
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

/** Returns the failed load for a worker that had to be terminated. The result stays cached until the policy changes. */
async function stopped({ files, config }: PolicyLoadInit, why: string): Promise<WorkerResponse> {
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
