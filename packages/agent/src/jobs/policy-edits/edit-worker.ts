/** Edits the policy, in a worker thread if parsing and compressing it could stall the protocol. */

import { once } from "node:events";
import { getPriority } from "node:os";
import { hasIdleThread, keepThread, takeThread } from "@berth/host-policy/policy-worker";
import { newestDocument } from "@berth/host-policy/rollout/policy-history";
import { EvaluationTooSlow } from "@berth/host-policy/worker-evaluation";
import { AgentError } from "@berth/runtime/agent-error";
import type { FleetAccess } from "../../commands/fleet-access.ts";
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
  const result = queue.then(
    async () => (await editIfFast({ ...request, hasClaims })) ?? ask({ ...request, hasClaims }),
  );
  queue = result.catch(() => {});
  const response = await result;
  if ("push" in response) return response;
  throw new AgentError(
    response.code,
    response.message,
    response.remedy === undefined ? {} : { remedy: response.remedy },
  );
}

/** A new guest needs the thread, because its user data and the other guests' definitions take any time to check. */
async function editIfFast(request: EditRequest): Promise<EditResponse | undefined> {
  if (request.edit.kind === "new" || request.edit.kind === "clone" || hasIdleThread()) return undefined;
  const { editInThread } = await import("./edit-thread.ts");
  return editInThread({ ...request, isOnMainThread: true }).catch((error: unknown) => {
    if (error instanceof EvaluationTooSlow) return undefined;
    throw error;
  });
}

/** The thread stays for the command's next request, and for the evaluation of the policy that it pushes. */
async function ask(request: EditRequest): Promise<EditResponse> {
  // The thread has the priority of an operator's command.
  const thread = await takeThread({ heapMib, priority: Math.max(0, getPriority()) });
  thread.worker.postMessage(request);
  const [response] = await once(thread.worker, "message");
  keepThread(thread);
  return response;
}
