/** Stops a container and lets it go on, past libvirt: its driver cannot pause any on a host with cgroup v2. */
import { setTimeout as delay } from "node:timers/promises";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type ContainerGroup, findContainers, freezerState, setFrozen } from "./container-groups.ts";

/** A process in a call to a disk that hangs stops only when that returns. @default 4 s: the dead-man kills long before */
const freezeDeadlineMs = 4_000;
const pollMs = 2;

/** What names a guest; an empty UUID is not known. */
export interface NamedContainer {
  readonly name: string;
  readonly uuid: string;
}

export function containerOf(
  { name, uuid }: NamedContainer,
  groups: readonly ContainerGroup[] = findContainers(),
): ContainerGroup | undefined {
  return groups.find((group) => (uuid === "" || group.uuid === "" ? group.name === name : group.uuid === uuid));
}

/** Done when the kernel says that all of its processes have stopped. @throws AgentError OPERATION_FAILED */
export async function freeze(group: ContainerGroup): Promise<void> {
  const since = performance.now();
  change(group, true);
  while (freezerState(group) === "freezing") {
    if (performance.now() - since > freezeDeadlineMs)
      throw new AgentError("OPERATION_FAILED", `'${group.name}' has a process that does not stop: it waits for a disk`);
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
    throw new AgentError("OPERATION_FAILED", `'${group.name}' ${what}: ${reasonOf(cause)}`, { cause });
  }
}
