/** The thread that evaluates and edits large policies, which would stall the protocol on the main thread. */
import type { Worker } from "node:worker_threads";

export interface ThreadSettings {
  /** Limit of the heap. */
  readonly heapMib: number;
  /** The thread's nice value. On Linux it applies to that thread alone. */
  readonly priority: number;
}

export interface PolicyThread extends ThreadSettings {
  readonly worker: Worker;
}

/** A thread waits this long for the next step of a command, which reuses its compiled code and its evaluations. */
const idleMs = 10_000;

let idle: { readonly thread: PolicyThread; readonly timer: NodeJS.Timeout } | undefined;

/** Returns the idle thread if its heap suffices. A busy one is not awaited, because an evaluation may take minutes. */
export async function takeThread(settings: ThreadSettings): Promise<PolicyThread> {
  const spare = takeIdle();
  if (spare !== undefined && spare.heapMib >= settings.heapMib) {
    spare.worker.ref();
    return spare;
  }
  await spare?.worker.terminate();
  // The entry point is the agent's, because the same thread also edits policy for its commands.
  const file = import.meta.url.endsWith(".ts") ? "../../agent/src/daemon/policy-thread.ts" : "./policy-thread.mjs";
  // Imported lazily: most policies never need a worker.
  const { Worker } = await import("node:worker_threads");
  const worker = new Worker(new URL(file, import.meta.url), {
    workerData: settings,
    resourceLimits: { maxOldGenerationSizeMb: settings.heapMib, maxYoungGenerationSizeMb: 24 },
  });
  // A request in progress has a listener of its own.
  worker.on("error", () => idle?.thread.worker === worker && takeIdle());
  return { ...settings, worker };
}

/** Keeps a thread that has responded for the next request. */
export function keepThread(thread: PolicyThread): void {
  void takeIdle()?.worker.terminate();
  thread.worker.unref();
  idle = { thread, timer: setTimeout(() => void takeIdle()?.worker.terminate(), idleMs).unref() };
}

export function hasIdleThread(): boolean {
  return idle !== undefined;
}

function takeIdle(): PolicyThread | undefined {
  const taken = idle;
  idle = undefined;
  clearTimeout(taken?.timer);
  return taken?.thread;
}
