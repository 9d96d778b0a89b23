import type { CallOutcome, DeadManObservation } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import type { FenceDriver, NamedGuest } from "../fence-driver.ts";
import { guestProcess, type ProcessPaths, processAt } from "../libvirt/guest-process.ts";
import { freeze } from "./container-freezer.ts";
import {
  type ContainerGroup,
  type ContainerPaths,
  type Containers,
  findContainers,
  freezerState,
  groupsOf,
  kill,
  killContainer,
} from "./container-groups.ts";
import { childrenOf, isHelperOf } from "./container-helper.ts";
import { isSameContainer } from "./container-names.ts";
import { cancelStart, isStartMarked, isStartPending } from "./pending-starts.ts";

type Paths = ContainerPaths & ProcessPaths;

export function openContainerFenceDriver(paths: Paths): FenceDriver {
  return new ContainerFenceDriver(paths);
}

interface FoundContainer {
  /** All cgroups that may belong to the guest: fencing one too many is better than missing the right one. */
  readonly groups: readonly ContainerGroup[];
  /** The PID of the guest's helper, if that is alive and no cgroup is known to belong to the guest. */
  readonly helper: number | undefined;
}

class ContainerFenceDriver implements FenceDriver {
  readonly #paths: Paths;
  #found: Containers = { groups: [], records: [] };
  /** Whether `#found` was read in this event loop iteration, in which all of a host's guests are queried. */
  #isFresh = false;
  #problem: string | undefined;

  constructor(paths: Paths) {
    this.#paths = paths;
  }

  get up(): boolean {
    return this.#problem === undefined;
  }

  get degraded(): readonly string[] {
    return this.#problem === undefined ? [] : [this.#problem];
  }

  has(named: NamedGuest): boolean {
    const isStarting = this.#isStarting(named);
    const { groups, helper } = this.#find(named);
    if (helper !== undefined || groups.some(({ owner }) => owner !== undefined)) return true;
    // A leftover mark or a cgroup with a similar name must not keep a virtual machine from reaching its own driver.
    return (isStarting || groups.length > 0) && guestProcess(named, this.#paths) === undefined;
  }

  async poll(guests: readonly NamedGuest[]): Promise<readonly DeadManObservation[]> {
    return guests.map((named) => {
      const { guest } = named;
      if (this.#isStarting(named)) return { guest, state: "unknown" };
      const { groups, helper } = this.#find(named);
      const [first] = groups;
      if (!this.up || helper !== undefined) return { guest, state: "unknown" };
      if (first === undefined) return { guest, state: "off" };
      const process = processAt(first.pid);
      const state = groups.every((group) => freezerState(group) === "frozen") ? "paused" : "running";
      return process === undefined ? { guest, state } : { guest, state, process };
    });
  }

  async suspend(named: NamedGuest): Promise<CallOutcome> {
    // Even a start that is already barred is not frozen, because its killed processes could then not exit.
    if (this.#isStarting(named, isStartMarked)) return this.kill(named);
    const { groups, helper } = this.#find(named);
    const isComplete = this.up && helper === undefined;
    const results = await Promise.allSettled(groups.map(freeze));
    return isComplete && results.every(({ status }) => status === "fulfilled") ? "done" : "failed";
  }

  /** Containers hold no disk locks. */
  async releaseDisks(): Promise<CallOutcome> {
    return "done";
  }

  async reacquireDisks(): Promise<CallOutcome> {
    return "done";
  }

  /** A container uses the host's mounts, so it has no storage connections of its own. */
  recordStorage(): void {}
  sever(): void {}

  kill(named: NamedGuest): CallOutcome {
    const isCancelled = cancelStart(named.guest, this.#paths);
    const { groups, helper } = this.#find(named);
    const killed = groups.map(killContainer);
    try {
      // The helper is not killed: it exits after its container, and until then shows that the container may be alive.
      if (helper !== undefined) for (const pid of childrenOf(helper)) kill(pid);
    } catch {
      return "failed";
    }
    return this.up && isCancelled && killed.every(Boolean) ? "done" : "failed";
  }

  async close(): Promise<void> {}

  #isStarting({ guest }: NamedGuest, check = isStartPending): boolean {
    try {
      return check(guest, this.#paths);
    } catch {
      return true;
    }
  }

  #find({ guest: name, uuid }: NamedGuest): FoundContainer {
    this.#refresh();
    const groups = groupsOf({ name, uuid }, this.#found.groups);
    const record = this.#found.records.find((candidate) => isSameContainer(candidate, { name, uuid }));
    if (record === undefined || groups.some(({ owner }) => owner !== undefined)) return { groups, helper: undefined };
    try {
      return { groups, helper: isHelperOf(record.id, record.name) ? record.id : undefined };
    } catch (error) {
      this.#problem = reasonOf(error);
      return { groups, helper: undefined };
    }
  }

  #refresh(): void {
    if (this.#isFresh) return;
    this.#isFresh = true;
    setImmediate(() => {
      this.#isFresh = false;
    });
    try {
      this.#found = findContainers(this.#paths);
      this.#problem = undefined;
    } catch (error) {
      this.#problem = reasonOf(error);
    }
  }
}
