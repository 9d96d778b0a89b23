/** Freezes and thaws containers directly, because libvirt's lxc driver cannot pause them on a host with cgroup v2. */
import { setTimeout as delay } from "node:timers/promises";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type ContainerGroup, freezerState, setFrozen } from "./container-groups.ts";

/** A process blocked on a hung disk freezes only when its call returns; the dead-man kills it long before this. */
const freezeDeadlineMs = 4_000;
const pollMs = 2;

/** Resolves when the kernel reports all the container's processes as frozen. @throws AgentError OPERATION_FAILED */
export async function freeze(group: ContainerGroup): Promise<void> {
  const since = performance.now();
  change(group, true);
  while (freezerState(group) === "freezing") {
    if (performance.now() - since > freezeDeadlineMs)
      throw new AgentError(
        "OPERATION_FAILED",
        `'${group.machine}' has a process that cannot be frozen: it is blocked on a disk`,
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
