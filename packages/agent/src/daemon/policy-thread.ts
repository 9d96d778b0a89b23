/** The entry point of the thread that `policy/policy-worker.ts` starts. It gets one request at a time. */
import { setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import type { EditRequest } from "../jobs/policy-edits/edit-thread.ts";
import { evaluateInThread } from "../policy/evaluation-thread.ts";
import type { ThreadSettings } from "../policy/policy-worker.ts";
import type { WorkerRequest } from "../policy/worker-evaluation.ts";

setPriority((workerData as ThreadSettings).priority);

parentPort?.on("message", async (request: WorkerRequest | EditRequest) => {
  if ("edit" in request) {
    // Only the host that signs a change needs this code.
    const { editInThread } = await import("../jobs/policy-edits/edit-thread.ts");
    parentPort?.postMessage(await editInThread(request));
  } else parentPort?.postMessage(await evaluateInThread(request));
});
