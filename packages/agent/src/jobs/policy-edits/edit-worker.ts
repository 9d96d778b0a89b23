/** Edits the policy in a worker thread. Parsing and compressing a large one would stall the protocol for seconds. */

import { once } from "node:events";
import { getPriority } from "node:os";
import { AgentError } from "@berth/runtime/agent-error";
import { makeRoom } from "@berth/runtime/process/memory-saver";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { keepThread, takeThread } from "../../policy/policy-worker.ts";
import { newestDocument } from "../../policy/rollout/policy-history.ts";
import type { CheckedEdit } from "./edit-newest.ts";
import type { EditRequest, EditResponse } from "./edit-thread.ts";

const heapMib = 1_024;

let queue: Promise<unknown> = Promise.resolve();

/** Changes nothing. @throws AgentError REFUSED, NOT_FOUND, POLICY_INVALID */
export async function editInWorker(
  request: Omit<EditRequest, "hasClaims">,
  fleet: Pick<FleetAccess, "claims">,
): Promise<CheckedEdit> {
  // Listing the claims costs work for every guest, and they matter only while no pushed policy is in force.
  const isPushed = (newestDocument(request.config.stateDir)?.entry ?? null) !== null;
  const hasClaims = isPushed || (await fleet.claims()).length > 0;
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

/** The thread stays for the command's next request, and for the evaluation of the policy that it pushes. */
async function ask(request: EditRequest): Promise<EditResponse> {
  // The thread has the priority of an operator's command. Without `makeRoom`, its heap would come on top of what the
  // previous change of a large policy has left.
  const thread = await takeThread({ heapMib, priority: Math.max(0, getPriority()) }, makeRoom);
  thread.worker.postMessage(request);
  const [response] = await once(thread.worker, "message");
  keepThread(thread);
  return response;
}
