/**
 * Represents cloud guests to the protocol. Such a guest runs on no host, so what "runs" here is the right to manage it.
 *
 * The protocol ensures that a guest runs on only one host, so at most one host manages a cloud guest. The right uses no
 * resources and ends with the agent. Giving it up does not stop the cloud instance. The managing itself happens in
 * convergence runs.
 */

import type { Hypervisor, LifecycleEvent, XmlResults } from "@berth/drivers/hypervisor";
import type { Observation, ObservedDomain } from "@berth/model";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";

export const managedUri = "managed:";

const emptyResults: XmlResults = { texts: new Map(), refused: new Map() };

export class ManagedGuests implements Hypervisor {
  readonly uri = managedUri;
  readonly alive = true;
  readonly concurrency = { changes: 64, stops: 64 };
  readonly #states = new Map<string, "running" | "paused">();
  readonly #uuidOf: (guest: string) => string;
  readonly #listeners = new Set<(event: LifecycleEvent) => void>();

  constructor(deps: { readonly uuidOf: (guest: string) => string }) {
    this.#uuidOf = deps.uuidOf;
  }

  /** Whether this host may manage the guest, provided that its lease is valid. */
  manages(guest: string): boolean {
    return this.#states.get(guest) === "running";
  }

  async observe(): Promise<Observation> {
    return { domains: [...this.#states].map(([name, state]) => this.#domain(name, state)), networks: [] };
  }

  async perform(step: Step, _signal?: AbortSignal, mayBegin: () => void = () => {}): Promise<void> {
    if (!("domain" in step)) return;
    const { domain, kind } = step;
    const before = this.#states.get(domain);
    switch (kind) {
      case "start-domain":
        this.#states.set(domain, step.paused ? "paused" : "running");
        return this.#emit(domain, "started");
      case "resume-domain":
        if (before === undefined) throw new AgentError("OPERATION_INVALID", `${domain} is not managed here`);
        mayBegin();
        this.#states.set(domain, "running");
        return this.#emit(domain, "resumed");
      case "suspend-domain":
        if (before === undefined) throw new AgentError("OPERATION_INVALID", `${domain} is not managed here`);
        this.#states.set(domain, "paused");
        return this.#emit(domain, "suspended");
      case "shutdown-domain":
      case "destroy-domain":
        if (this.#states.delete(domain)) this.#emit(domain, "stopped");
        return;
      default:
        return;
    }
  }

  async onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void> {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  domainXml = async () => emptyResults;
  networkXml = async () => emptyResults;
  readDefinition = async (xml: string) => ({ xml });
  existingVolumes = async () => new Set<string>();
  volumeBytes = async () => new Map<string, number>();
  efiImages = async () => new Set<string>();
  capabilitiesXml = async () => "<capabilities/>";
  close = async () => {};

  #domain(name: string, state: "running" | "paused"): ObservedDomain {
    const none = { current: 0, maximum: 0 };
    const flags = { persistent: true, autostart: false, managedSave: false };
    return { name, uuid: this.#uuidOf(name), state, ...flags, vcpus: none, memoryKib: none };
  }

  #emit(domain: string, change: LifecycleEvent["change"]): void {
    for (const listener of this.#listeners) listener({ domain, uuid: this.#uuidOf(domain), change });
  }
}
