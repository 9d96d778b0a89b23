import type { Step } from "@berth/planner";
import type { Hypervisor } from "../../../packages/drivers/src/hypervisor.ts";
import { AgentError } from "../../../packages/runtime/src/agent-error.ts";

export const startStates = ["absent", "off", "running", "paused", "transient", "managed save", "crashed"] as const;
export type StartState = (typeof startStates)[number];

export function statesOf({ arrangeManagedSave, arrangeTransient }: ContractHost): readonly StartState[] {
  const never = [arrangeManagedSave ?? "managed save", arrangeTransient ?? "transient"];
  return startStates.filter((state) => !never.includes(state));
}

/** A host under test, with hooks that put a guest into states that no step produces. */
export interface ContractHost {
  open(): Promise<Hypervisor>;
  guestXml(name: string, init?: { uuid?: string; vcpus?: number; vcpusMaximum?: number; deaf?: boolean }): string;
  networkXml(name: string): string;
  /** Creates a transient guest, bypassing the adapter. Absent if the hypervisor has no transient guests. */
  readonly arrangeTransient?: (name: string) => Promise<void>;
  /** Absent where the hypervisor cannot save the memory of a guest. */
  readonly arrangeManagedSave?: (name: string) => Promise<void>;
  arrangeCrashed(name: string): Promise<void>;
  /**
   * Makes the adapter unable to determine the state of a running guest, without stopping the guest. Returns a function
   * that undoes this. Absent only if a test cannot cause the condition.
   */
  readonly arrangeUnknown?: (name: string) => Promise<() => Promise<void>>;
  /** Absent if the hypervisor's networks are always active. */
  readonly arrangeTransientNetwork?: (name: string) => Promise<void>;
  /** libvirt's network driver keeps the network running, and its test driver refuses. */
  readonly undefineOfActiveNetwork: "active transient" | "OPERATION_INVALID";
  /** Contract rows that the hypervisor does not support, each with the expected error message. @default none */
  readonly refuses?: Readonly<Record<string, RegExp>>;
  /** Hypervisor-specific outcomes, by contract row and start state. @default none */
  readonly differs?: Readonly<Record<string, Partial<Record<StartState, string>>>>;
  readonly volumeFolder: string;
  /** File name extension of new volumes. @default ".qcow2" */
  readonly volumeEnding?: string;
  close(): Promise<void>;
}

export interface ContractTraits {
  /** Guests power off immediately on request, or the hypervisor terminates them, so no test waits for a shutdown. */
  readonly guestsPowerOff: boolean;
  /** A cloud has no Berth-managed networks or disks, no XML definitions and no autostart. */
  readonly inCloud?: boolean;
  /** A guest has one definition that takes effect immediately, and there are no change events. @default false */
  readonly inVsphere?: boolean;
}

export type StepInit = DistributiveOmit<Step, "reason" | "tag">;

export function stepOf(step: StepInit): Step {
  return { reason: "contract", tag: "live", ...step } as Step;
}
type DistributiveOmit<Union, Key extends PropertyKey> = Union extends unknown ? Omit<Union, Key> : never;

export const networkStates = ["absent", "inactive", "active", "transient"] as const;
export type NetworkState = (typeof networkStates)[number];

/** Fixture shared by the contract suites: one host and one adapter, opened once. */
export class ContractGround {
  #host: ContractHost | undefined;
  #hypervisor: Hypervisor | undefined;

  async open(startHost: () => Promise<ContractHost>): Promise<void> {
    this.#host = await startHost();
    this.#hypervisor = await this.#host.open();
  }

  async reconnect(): Promise<void> {
    if (this.hypervisor.alive) return;
    await this.hypervisor.close();
    this.#hypervisor = await this.host.open();
  }

  async close(): Promise<void> {
    await this.#hypervisor?.close();
    await this.#host?.close();
  }

  get host(): ContractHost {
    if (this.#host === undefined) throw new Error("the host was not started");
    return this.#host;
  }

  get hypervisor(): Hypervisor {
    if (this.#hypervisor === undefined) throw new Error("the host was not started");
    return this.#hypervisor;
  }

  get states(): readonly StartState[] {
    return statesOf(this.host);
  }

  async perform(step: StepInit): Promise<void> {
    await this.hypervisor.perform(stepOf(step));
  }

  async domainNamed(name: string) {
    return (await this.hypervisor.observe()).domains.find((domain) => domain.name === name);
  }

  async networkInWords(name: string): Promise<string> {
    const network = (await this.hypervisor.observe()).networks.find((candidate) => candidate.name === name);
    if (network === undefined) return "absent";
    return `${network.active ? "active" : "inactive"}${network.persistent ? "" : " transient"}`;
  }

  async arrange(name: string, state: StartState): Promise<void> {
    const { host } = this;
    if (state === "absent") return;
    if (state === "transient") return host.arrangeTransient?.(name);
    await this.perform({ kind: "define-domain", domain: name, xml: host.guestXml(name, { vcpusMaximum: 2 }) });
    if (state === "off") return;
    await this.perform({ kind: "start-domain", domain: name, paused: state === "paused", discardSave: false });
    if (state === "managed save") await host.arrangeManagedSave?.(name);
    if (state === "crashed") await host.arrangeCrashed(name);
  }

  async arrangeNetwork(name: string, state: NetworkState): Promise<void> {
    if (state === "absent") return;
    if (state === "transient") return this.host.arrangeTransientNetwork?.(name);
    await this.perform({ kind: "define-network", network: name, xml: this.host.networkXml(name) });
    if (state === "active") await this.perform({ kind: "start-network", network: name });
  }

  /** Performs the step and returns the resulting state, or the error code if the step is refused. */
  async outcomeOf(step: StepInit, observe: () => Promise<string>): Promise<string> {
    try {
      await this.perform(step);
    } catch (error) {
      if (error instanceof AgentError) return error.code;
      throw error;
    }
    return observe();
  }

  async remove(name: string): Promise<void> {
    await this.perform({ kind: "destroy-domain", domain: name });
    await this.perform({ kind: "undefine-domain", domain: name });
  }
}
