/** Edits the policy in a worker thread. Parsing and compressing a large one would stall the protocol for seconds. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { AgentError } from "@berth/runtime/agent-error";
import { makeRoom } from "@berth/runtime/process/memory-saver";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import type { CheckedEdit } from "./edit-newest.ts";
import type { EditRequest, EditResponse } from "./edit-thread.ts";

/** The thread stays for the next request of the same command, which reuses its evaluations. */
const idleMs = 10_000;
const heapMib = 1_024;
/** After the last edit of a larger policy, the thread returns its memory before the agent evaluates that policy. */
const largeBundleChars = 50_000;

let worker: Worker | undefined;
let idleTimer: NodeJS.Timeout | undefined;
let queue: Promise<unknown> = Promise.resolve();

/** Changes nothing. @throws AgentError REFUSED, NOT_FOUND, POLICY_INVALID */
export async function editInWorker(request: Omit<EditRequest, "hasClaims">, fleet: FleetAccess): Promise<CheckedEdit> {
  const hasClaims = (await fleet.claims()).length > 0;
  const result = queue.then(() => ask({ ...request, hasClaims }));
  queue = result.catch(() => {});
  const response = await result;
  if ("push" in response) return response;
  throw new AgentError(
    response.code,
    response.message,
    response.remedy === undefined ? {} : { remedy: response.remedy },
  );
}

async function ask(request: EditRequest): Promise<EditResponse> {
  clearTimeout(idleTimer);
  // The thread's file is next to this one, both in the bundle and in the sources.
  const file = new URL(import.meta.url.endsWith(".ts") ? "./edit-thread.ts" : "./edit-thread.mjs", import.meta.url);
  // The thread's heap would otherwise come on top of what the previous change of a large policy has left.
  if (worker === undefined) makeRoom();
  worker ??= new Worker(file, { resourceLimits: { maxOldGenerationSizeMb: heapMib, maxYoungGenerationSizeMb: 6 } }).on(
    "error",
    dismiss,
  );
  worker.ref();
  worker.postMessage(request);
  const [response] = await once(worker, "message");
  worker?.unref();
  const isSpent = request.job !== undefined && "push" in response && response.push.bundle.length > largeBundleChars;
  if (isSpent) await dismiss();
  else idleTimer = setTimeout(dismiss, idleMs).unref();
  return response;
}

async function dismiss(): Promise<void> {
  const ended = worker?.terminate();
  worker = undefined;
  await ended;
}
