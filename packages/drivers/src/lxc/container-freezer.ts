/** Stops a container and lets it go on, past libvirt: its driver cannot pause any on a host with cgroup v2. */
import { setTimeout as delay } from "node:timers/promises";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type ContainerGroup, freezerState, setFrozen } from "./container-groups.ts";

/** A process in a call to a disk that hangs stops only when that returns. @default 4 s: the dead-man kills long before */
const freezeDeadlineMs = 4_000;
const pollMs = 2;

/** Done when the kernel says that all of its processes have stopped. @throws AgentError OPERATION_FAILED */
export async function freeze(group: ContainerGroup): Promise<void> {
  const since = performance.now();
  change(group, true);
  while (freezerState(group) === "freezing") {
    if (performance.now() - since > freezeDeadlineMs)
      throw new AgentError(
        "OPERATION_FAILED",
        `'${group.machine}' has a process that does not stop: it waits for a disk`,
      );
    await delay(pollMs);
  }
}

/** @throws AgentError OPERATION_FAILED */
export function thaw(group: ContainerGroup): void {
  change(group, false);
}

function change(group: ContainerGroup, frozen: boolean): void {
  try {
    setFrozen(group, frozen);
  } catch (cause) {
    const what = frozen ? "cannot be paused" : "cannot be resumed";
    throw new AgentError("OPERATION_FAILED", `'${group.machine}' ${what}: ${reasonOf(cause)}`, { cause });
  }
}
