/** Carries out the steps of a plan on instances. Each looks first, for another host may have been here. */

import { setTimeout as wait } from "node:timers/promises";
import { type DomainStep, type InstanceRequest, parseRequest, sizeTag, tagOf } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudClient, MayBegin } from "./cloud-client.ts";
import { createInstance } from "./instance-creation.ts";
import { type InstanceList, type KnownInstance, suspendedTag, tagOn } from "./instance-list.ts";
import type { RequestResolver } from "./request-resolver.ts";

export interface InstanceStepsComponents {
  readonly client: CloudClient;
  readonly list: InstanceList;
  readonly resolver: RequestResolver;
  /** Requests of guests that have no instance yet, from their definition to their start. */
  readonly drafts: Map<string, InstanceRequest>;
}

export interface InstanceStepsInit {
  readonly seed: string;
  /** Between two looks at an instance that is on its way to another state. */
  readonly pollMs: number;
}

/** An instance that is still on its way after this long is left to the next pass. @default 10 minutes: EC2 ends a guest that does not stop by itself */
const patienceMs = 600_000;

export interface StepLeave {
  readonly mayBegin: MayBegin;
  readonly signal: AbortSignal | undefined;
}

/** Steps that instances know. Anything else is refused. */
export class InstanceSteps {
  readonly #parts: InstanceStepsComponents;
  readonly #init: InstanceStepsInit;

  constructor(components: InstanceStepsComponents, init: InstanceStepsInit) {
    this.#parts = components;
    this.#init = init;
  }

  async perform(step: DomainStep, leave: StepLeave): Promise<void> {
    const { domain } = step;
    switch (step.kind) {
      case "define-domain":
        return this.#define(domain, step.xml, leave);
      case "start-domain":
        return this.#start(domain, step.paused, leave);
      case "resume-domain":
      case "wake-domain":
        return this.#resume(domain, leave);
      case "suspend-domain":
        return this.#suspend(domain, leave);
      case "shutdown-domain":
      case "destroy-domain":
        return this.#stop(domain, step.kind === "destroy-domain", leave);
      case "undefine-domain":
        return this.#terminate(domain, leave);
      case "remove-managed-save":
        return;
      default:
        if (!this.#parts.drafts.has(domain)) await this.#require(domain, step.kind);
        throw new AgentError(
          "OPERATION_FAILED",
          `an instance in ${this.#parts.client.place} cannot do this: ${step.kind}`,
        );
    }
  }

  /** Of an instance that is there only the type can be changed, and only while it is stopped. */
  async #define(name: string, text: string, leave: StepLeave): Promise<void> {
    const parsed = parseRequest(text);
    if ("fault" in parsed)
      throw new AgentError("XML_INVALID", `the request for ${name} cannot be read: ${parsed.fault}`);
    const { client, resolver, drafts } = this.#parts;
    const instance = await this.#find(name);
    if (instance === undefined) {
      drafts.set(name, await resolver.resolve(parsed.request));
      return;
    }
    const { InstanceId, ImageId, InstanceType } = instance;
    const type = parsed.request.InstanceType ?? (await resolver.typeFor({ ImageId, ...parsed.request }));
    if (type !== undefined && type !== InstanceType) {
      await client.modify({ InstanceId, InstanceType: { Value: `${type}` } }, leave.mayBegin);
    }
    const size = tagOf(parsed.request, sizeTag);
    if (size !== undefined) await client.tag(InstanceId, [{ Key: sizeTag, Value: size }], leave.mayBegin);
  }

  async #start(name: string, suspended: boolean, leave: StepLeave): Promise<void> {
    const instance = await this.#find(name);
    if (instance === undefined) {
      await this.#create(name, leave);
      if (suspended) await this.#suspend(name, leave);
      return;
    }
    const state = stateOf(instance);
    if (state === (suspended ? "suspended" : "running")) return;
    if (state !== "stopped") throw unfit(name, state, "started");
    const { client } = this.#parts;
    if (suspended) {
      await client.tag(instance.InstanceId, [{ Key: suspendedTag, Value: "yes" }], leave.mayBegin);
      await this.#until(name, "suspended", leave);
      return;
    }
    await client.start(instance.InstanceId, leave.mayBegin);
    await this.#until(name, "running", leave);
  }

  async #create(name: string, leave: StepLeave): Promise<void> {
    const { client, list, drafts } = this.#parts;
    const request = drafts.get(name);
    if (request === undefined) throw new AgentError("NOT_FOUND", `${name} has no instance in ${client.place}`);
    try {
      const made = await createInstance(client, request, { seed: this.#init.seed, name }, leave.mayBegin);
      list.made(made);
    } finally {
      // A request that was refused is made anew from what policy says by then.
      drafts.delete(name);
    }
    await this.#until(name, "running", leave);
  }

  async #resume(name: string, leave: StepLeave): Promise<void> {
    const instance = await this.#require(name, "resumed");
    const state = stateOf(instance);
    if (state === "running") return;
    if (state !== "suspended") throw unfit(name, state, "resumed");
    await this.#parts.client.start(instance.InstanceId, leave.mayBegin);
    await this.#unmark(instance, leave);
    await this.#until(name, "running", leave);
  }

  async #suspend(name: string, leave: StepLeave): Promise<void> {
    const instance = await this.#require(name, "suspended");
    const state = stateOf(instance);
    if (state === "suspended") return;
    if (state !== "running") throw unfit(name, state, "suspended");
    const { InstanceId, HibernationOptions } = instance;
    const { client } = this.#parts;
    await client.stop(InstanceId, HibernationOptions?.Configured === true ? { Hibernate: true } : {}, leave.mayBegin);
    await client.tag(InstanceId, [{ Key: suspendedTag, Value: "yes" }], leave.mayBegin);
    await this.#until(name, "suspended", leave);
  }

  /** EC2 asks the guest to power off, and ends it by itself after some minutes. */
  async #stop(name: string, force: boolean, leave: StepLeave): Promise<void> {
    const instance = await this.#find(name);
    if (instance === undefined) return;
    const state = stateOf(instance);
    if (state === "running" || (state === "stopping" && force)) {
      await this.#parts.client.stop(instance.InstanceId, force ? { Force: true } : {}, leave.mayBegin);
    }
    await this.#unmark(instance, leave);
    await this.#until(name, "stopped", leave);
  }

  /** First the disks are made to stay: an instance takes with it those that it was told to. */
  async #terminate(name: string, { mayBegin }: StepLeave): Promise<void> {
    const { client, list, drafts } = this.#parts;
    drafts.delete(name);
    const instance = await this.#find(name);
    if (instance === undefined) return;
    const state = stateOf(instance);
    if (state !== "stopped" && state !== "suspended") throw unfit(name, state, "terminated before it is stopped");
    const { InstanceId, BlockDeviceMappings = [] } = instance;
    const leaving = BlockDeviceMappings.filter(({ Ebs }) => Ebs?.DeleteOnTermination !== false && Ebs !== undefined);
    if (leaving.length > 0) {
      const kept = leaving.map(({ DeviceName }) => ({ DeviceName, Ebs: { DeleteOnTermination: false } }));
      await client.modify({ InstanceId, BlockDeviceMappings: kept }, mayBegin);
    }
    await client.terminate(InstanceId, mayBegin);
    list.terminated(InstanceId);
  }

  async #unmark(instance: KnownInstance, { mayBegin }: StepLeave): Promise<void> {
    if (tagOn(instance, suspendedTag) === undefined) return;
    await this.#parts.client.untag(instance.InstanceId, suspendedTag, mayBegin);
  }

  async #until(name: string, wanted: InstanceState, { signal }: StepLeave): Promise<void> {
    const endMs = performance.now() + patienceMs;
    for (;;) {
      const instance = await this.#find(name);
      if (instance === undefined) {
        const message = `the instance of ${name} was terminated on its way to ${wanted}`;
        throw new AgentError(
          "OPERATION_FAILED",
          `${message}: ${this.#parts.client.place} says why in the reason of its state`,
        );
      }
      if (stateOf(instance) === wanted && instance.State?.Name !== "pending") return;
      if (performance.now() > endMs) {
        throw new AgentError("OPERATION_FAILED", `${name} is not ${wanted} after ${patienceMs / 60_000} minutes`);
      }
      await wait(this.#init.pollMs, undefined, signal === undefined ? {} : { signal }).catch((cause: unknown) => {
        throw new AgentError("ABORTED", `${name} is still on its way to ${wanted}`, { cause });
      });
    }
  }

  async #require(name: string, what: string): Promise<KnownInstance> {
    const instance = await this.#find(name);
    if (instance !== undefined) return instance;
    if (this.#parts.drafts.has(name)) throw unfit(name, "not made yet", what);
    throw new AgentError("NOT_FOUND", `${name} has no instance in ${this.#parts.client.place}`);
  }

  async #find(name: string): Promise<KnownInstance | undefined> {
    const found = await this.#parts.list.of(name);
    if (found.length > 1) throw new AgentError("OPERATION_FAILED", severalText(name, found));
    return found[0];
  }
}

export type InstanceState = "running" | "stopping" | "stopped" | "suspended";

/** One that begins to run is running: it costs money from then on. */
export function stateOf(instance: KnownInstance): InstanceState {
  const name = instance.State?.Name;
  if (name === "pending" || name === "running") return "running";
  if (name !== "stopped") return "stopping";
  return tagOn(instance, suspendedTag) === undefined ? "stopped" : "suspended";
}

/** Only an operator can say which one is to stay. */
export function severalText(name: string, instances: readonly KnownInstance[]): string {
  const ids = instances.map(({ InstanceId }) => InstanceId).join(", ");
  return `${name} has several instances, and none of them is touched: ${ids}; terminate all but one, or remove their berth:guest tag`;
}

function unfit(name: string, state: string, what: string): AgentError {
  return new AgentError("OPERATION_INVALID", `${name} is ${state} and cannot be ${what}`);
}
