/** Fences containers without libvirtd: the kernel freezes and kills them. */
import type { CallOutcome, DeadManObservation } from "@berth/claims";
import type { FenceDriver, NamedGuest } from "../fence-driver.ts";
import { processAt } from "../libvirt/guest-process.ts";
import { containerOf, freeze } from "./container-freezer.ts";
import { type ContainerGroup, findContainers, freezerState, killContainer } from "./container-groups.ts";

export function openContainerFenceDriver(cgroupRoot: string | undefined): FenceDriver {
  return new ContainerFenceDriver({ cgroupRoot });
}

class ContainerFenceDriver implements FenceDriver {
  readonly up = true;
  readonly degraded = [];
  readonly #cgroupRoot: string | undefined;
  /** Of this turn of the event loop: all guests of a host are asked for in one. */
  #found: readonly ContainerGroup[] | undefined;

  constructor(init: { readonly cgroupRoot: string | undefined }) {
    this.#cgroupRoot = init.cgroupRoot;
  }

  has(named: NamedGuest): boolean {
    return this.#groupOf(named) !== undefined;
  }

  async poll(guests: readonly NamedGuest[]): Promise<readonly DeadManObservation[]> {
    return guests.map((named) => {
      const { guest } = named;
      const group = this.#groupOf(named);
      if (group === undefined) return { guest, state: "off" };
      const process = processAt(group.pid);
      const state = freezerState(group) === "frozen" ? "paused" : "running";
      return process === undefined ? { guest, state } : { guest, state, process };
    });
  }

  async suspend(named: NamedGuest): Promise<CallOutcome> {
    const group = this.#groupOf(named);
    if (group === undefined) return "done";
    return freeze(group).then(
      () => "done",
      () => "failed",
    );
  }

  /** A container locks no disk. */
  async releaseDisks(): Promise<CallOutcome> {
    return "done";
  }

  async reacquireDisks(): Promise<CallOutcome> {
    return "done";
  }

  /** Its files are the host's, and so are the host's ways to them. */
  recordStorage(): void {}
  sever(): void {}

  kill(named: NamedGuest): CallOutcome {
    const group = this.#groupOf(named);
    return group === undefined || killContainer(group) ? "done" : "failed";
  }

  async close(): Promise<void> {}

  #groupOf({ guest, uuid }: NamedGuest): ContainerGroup | undefined {
    if (this.#found === undefined) {
      this.#found = findContainers(this.#cgroupRoot);
      setImmediate(() => {
        this.#found = undefined;
      });
    }
    return containerOf({ name: guest, uuid }, this.#found);
  }
}
