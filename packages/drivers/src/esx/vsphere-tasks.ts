import { setTimeout as delay } from "node:timers/promises";
import { childNamed, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { pendingQuestion, questionPath } from "./guest-listing.ts";
import { faultOfTask, isGone, VsphereFault } from "./vsphere-faults.ts";
import { type ManagedObject, type ObjectProperties, objectIn, textAt } from "./vsphere-objects.ts";
import type { VsphereSession } from "./vsphere-session.ts";

/** Poll intervals with backoff, so that short tasks are noticed promptly and long tasks cost little. */
const pollsMs = [20, 50, 100, 200, 500, 1000] as const;
/** The first poll that checks for a pending vSphere question. Most tasks finish earlier and save that query. */
const firstQuestionPoll = 3;

const bulkTasks: ReadonlySet<string> = new Set(["CopyVirtualDisk_Task", "SuspendVM_Task"]);

/**
 * Starts a task and waits for its result. The wait also ends at the deadline, on `signal`, and when the guest is
 * blocked by a question. The task may then still finish, which a later convergence run observes.
 */
export async function runTask(
  session: VsphereSession,
  method: string,
  on: ManagedObject,
  parameters: readonly XmlElement[],
  signal: AbortSignal | undefined,
): Promise<XmlElement | undefined> {
  const begun = await session.call(method, on, parameters);
  const task = objectIn(childNamed(begun, "returnval") ?? begun);
  const limitMs = bulkTasks.has(method) ? session.deadlines.bulkTaskMs : session.deadlines.taskMs;
  const until = performance.now() + limitMs;
  const subject = `vSphere's task ${task.id} (${method})`;
  for (let poll = 0; ; poll += 1) {
    const info = await infoOf(session, task, subject);
    const state = textAt(info, "info.state");
    if (state === "success") return info.properties.get("info.result");
    const error = info.properties.get("info.error");
    if (state === "error") throw error === undefined ? new VsphereFault(method, "") : faultOfTask(error);
    if (on.type === "VirtualMachine" && poll >= firstQuestionPoll) await refuseQuestion(session, on, subject);
    if (performance.now() >= until) {
      // A queued task is canceled, because it could run after the policy has changed. A running task is left to finish.
      if (state === "queued") await session.call("CancelTask", task).catch(() => undefined);
      throw new AgentError("OPERATION_FAILED", `${subject} has not finished after ${limitMs / 1000} s`, {
        remedy: "check the task in vSphere",
      });
    }
    if (signal?.aborted === true) throw new AgentError("ABORTED", `gave up waiting for ${subject}`);
    await delay(pollsMs[Math.min(poll, pollsMs.length - 1)]);
  }
}

/** Reads a task's status. A task that the server lost, as in a restart, must not be reported as a missing guest. */
async function infoOf(session: VsphereSession, task: ManagedObject, subject: string): Promise<ObjectProperties> {
  const [info] = await session
    .retrieve([task], "Task", ["info.state", "info.error", "info.result"])
    .catch((error: unknown) => (isGone(error) ? [] : Promise.reject(error)));
  if (info !== undefined) return info;
  throw new AgentError("OPERATION_FAILED", `${subject} no longer exists, so its result is unknown`);
}

async function refuseQuestion(session: VsphereSession, guest: ManagedObject, subject: string): Promise<void> {
  const [found] = await session.retrieve([guest], guest.type, [questionPath], { partial: true });
  const question = found === undefined ? undefined : pendingQuestion(found);
  if (question !== undefined) throw new AgentError("OPERATION_FAILED", `${subject} is blocked: ${question}`);
}
