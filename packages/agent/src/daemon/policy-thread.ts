/** The entry point of the thread that `host-policy/src/policy-worker.ts` starts. It gets one request at a time. */
import { setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { evaluateInThread } from "@berth/host-policy/evaluation-thread";
import type { ThreadSettings } from "@berth/host-policy/policy-worker";
import type { WorkerRequest } from "@berth/host-policy/worker-evaluation";
import type { EditRequest } from "../jobs/policy-edits/edit-thread.ts";

setPriority((workerData as ThreadSettings).priority);

parentPort?.on("message", async (request: WorkerRequest | EditRequest) => {
  if ("edit" in request) {
    // Only the host that signs a change needs this code.
    const { editInThread } = await import("../jobs/policy-edits/edit-thread.ts");
    parentPort?.postMessage(await editInThread(request));
  } else parentPort?.postMessage(await evaluateInThread(request));
});
