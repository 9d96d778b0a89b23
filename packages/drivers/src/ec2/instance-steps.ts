/** Each step first queries the instance, because another host may have acted already. */

import { setTimeout as wait } from "node:timers/promises";
import { canStop, type DomainStep, type InstanceRequest, parseRequest, sizeTag, tagOf } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { CloudClient, MayBegin } from "./cloud-client.ts";
import { isUnknownCall } from "./cloud-failure.ts";
import { launchOnce } from "./guarded-launch.ts";
import { type InstanceList, isTerminated, type KnownInstance, suspendedTag, tagOn } from "./instance-list.ts";
import { type InstanceState, reasonText, stateOf, whyStateUnknown } from "./instance-state.ts";
import type { RecentLaunches } from "./recent-launches.ts";
import type { RequestResolver } from "./request-resolver.ts";
import type { SpentTokens } from "./spent-tokens.ts";

export interface InstanceStepsDependencies {
  readonly client: CloudClient;
  readonly list: InstanceList;
  readonly resolver: RequestResolver;
  readonly launches: RecentLaunches;
  readonly spent: SpentTokens;
  readonly drafts: Map<string, InstanceRequest>;
}

export interface InstanceStepsInit {
  readonly seed: string;
  readonly pollMs: number;
  readonly lagMs: number;
}

/** EC2 forces off a guest within ten minutes. A slower state change is left to the next convergence run. */
const stateChangeTimeoutMs = 600_000;

export interface StepControl {
  readonly mayBegin: MayBegin;
  readonly signal: AbortSignal | undefined;
}

export class InstanceSteps {
  readonly #deps: InstanceStepsDependencies;
  readonly #init: InstanceStepsInit;

  constructor(deps: InstanceStepsDependencies, init: InstanceStepsInit) {
    this.#deps = deps;
    this.#init = init;
  }

  async perform(step: DomainStep, control: StepControl): Promise<void> {
    const { domain } = step;
    switch (step.kind) {
      case "define-domain":
        return this.#define(domain, step.xml, control);
      case "start-domain":
        return this.#start(domain, step.paused, control);
      case "resume-domain":
      case "wake-domain":
        return this.#resume(domain, control);
      case "suspend-domain":
        return this.#suspend(domain, control);
      case "shutdown-domain":
        return this.#shutDown(step, control);
      case "destroy-domain":
        return this.#destroy(domain, control);
      case "undefine-domain":
        return this.#terminate(domain, control);
      case "remove-managed-save":
        return;
      default:
        if (!this.#deps.drafts.has(domain)) await this.#require(domain, step.kind);
        throw new AgentError(
          "OPERATION_FAILED",
          `an instance in ${this.#deps.client.place} cannot do this: ${step.kind}`,
        );
    }
  }

  /** Defines a guest. Only the type of an existing instance can be changed, and only while the instance is stopped. */
  async #define(name: string, text: string, control: StepControl): Promise<void> {
    const parsed = parseRequest(text);
    if ("fault" in parsed)
      throw new AgentError("XML_INVALID", `the request for ${name} cannot be read: ${parsed.fault}`);
    const { client, resolver, drafts } = this.#deps;
    const instance = await this.#find(name);
    if (instance === undefined) {
      drafts.set(name, await resolver.resolve(parsed.request));
      return;
    }
    const { InstanceId, InstanceType } = instance;
    const type = await resolver.typeForResize(parsed.request, instance);
    if (type !== undefined && type !== InstanceType) {
      await client.modify({ InstanceId, InstanceType: { Value: type } }, control.mayBegin);
    }
    const size = tagOf(parsed.request, sizeTag);
    if (size !== undefined) await client.tag(InstanceId, [{ Key: sizeTag, Value: size }], control.mayBegin);
  }

  async #start(name: string, suspended: boolean, control: StepControl): Promise<void> {
    const instance = await this.#find(name);
    if (instance === undefined) {
      await this.#create(name, control);
      if (suspended) await this.#suspend(name, control);
      return;
    }
    const state = stateOf(instance);
    if (state === (suspended ? "suspended" : "running")) return;
    if (state !== "stopped") throw invalidState(name, state, "started");
    const { client } = this.#deps;
    if (suspended) {
      await client.tag(instance.InstanceId, [{ Key: suspendedTag, Value: "yes" }], control.mayBegin);
      await this.#until(name, instance, "suspended", control);
      return;
    }
    await client.start(instance.InstanceId, control.mayBegin);
    await this.#untilStarted(name, instance, control);
  }

  async #create(name: string, control: StepControl): Promise<void> {
    const { client, list, drafts, spent, launches } = this.#deps;
    const { seed, pollMs, lagMs } = this.#init;
    const request = drafts.get(name);
    if (request === undefined) throw new AgentError("NOT_FOUND", `${name} has no instance in ${client.place}`);
    const launch = { client, spent, launches, pollMs, lagMs, find: () => this.#find(name), ...control };
    // The draft is dropped even on failure, so that the next request is built from the then current policy.
    const created = await launchOnce(launch, request, { seed, name }).finally(() => drafts.delete(name));
    list.recordLaunched(created);
    await this.#untilStarted(name, created, control);
  }

  async #resume(name: string, control: StepControl): Promise<void> {
    const instance = await this.#require(name, "resumed");
    const state = stateOf(instance);
    if (state === "running") return;
    if (state !== "suspended") throw invalidState(name, state, "resumed");
    await this.#deps.client.start(instance.InstanceId, control.mayBegin);
    await this.#clearSuspendedTag(instance, control);
    await this.#untilStarted(name, instance, control);
  }

  async #suspend(name: string, control: StepControl): Promise<void> {
    const instance = await this.#require(name, "suspended");
    const state = stateOf(instance);
    if (state === "suspended") return;
    if (state !== "running") throw invalidState(name, state, "suspended");
    const { InstanceId, HibernationOptions } = instance;
    if (instance.State?.Name === "pending") await this.#untilStarted(name, instance, control);
    const { client } = this.#deps;
    await client.stop(InstanceId, HibernationOptions?.Configured === true ? { Hibernate: true } : {}, control.mayBegin);
    await client.tag(InstanceId, [{ Key: suspendedTag, Value: "yes" }], control.mayBegin);
    await this.#until(name, instance, "suspended", control);
  }

  /** EC2 asks the guest to power off. The request cannot be withdrawn, and EC2 forces the stop after some minutes. */
  async #shutDown(step: Extract<DomainStep, { kind: "shutdown-domain" }>, control: StepControl): Promise<void> {
    const { domain: name, timeoutMs, askOnly } = step;
    const instance = await this.#beginStop(name, false, control);
    if (instance === undefined) return;
    if (await this.#poll(name, instance, timeoutMs, control, (current) => stateOf(current) === "stopped")) return;
    if (askOnly === true) throw new AgentError("ABORTED", `${name} has not powered off after ${timeoutMs / 1000} s`);
    await this.#destroy(name, control);
  }

  async #destroy(name: string, control: StepControl): Promise<void> {
    const instance = await this.#beginStop(name, true, control);
    if (instance !== undefined) await this.#until(name, instance, "stopped", control);
  }

  async #beginStop(name: string, force: boolean, control: StepControl): Promise<KnownInstance | undefined> {
    const instance = await this.#find(name);
    if (instance === undefined) return undefined;
    // EC2 refuses to stop an instance that is still pending.
    if (instance.State?.Name === "pending") {
      await this.#poll(name, instance, stateChangeTimeoutMs, control, ({ State }) => State?.Name !== "pending");
    }
    const state = stateOf(instance);
    if (state === "running" || (state === "stopping" && force)) {
      await this.#deps.client.stop(instance.InstanceId, force ? { Force: true } : {}, control.mayBegin);
    }
    await this.#clearSuspendedTag(instance, control);
    return instance;
  }

  /** Clears DeleteOnTermination on the instance's volumes before terminating it, so that its disks are kept. */
  async #terminate(name: string, { mayBegin }: StepControl): Promise<void> {
    const { client, list, drafts, spent, launches } = this.#deps;
    drafts.delete(name);
    const instance = await this.#find(name);
    if (instance === undefined) return;
    const state = stateOf(instance);
    if (state !== "stopped" && state !== "suspended" && canStop(instance))
      throw invalidState(name, state, "terminated before it is stopped");
    const { InstanceId, BlockDeviceMappings = [] } = instance;
    const deletedOnTermination = BlockDeviceMappings.filter(
      ({ Ebs }) => Ebs?.DeleteOnTermination !== false && Ebs !== undefined,
    );
    if (deletedOnTermination.length > 0) {
      const kept = deletedOnTermination.map(({ DeviceName }) => ({ DeviceName, Ebs: { DeleteOnTermination: false } }));
      await client.modify({ InstanceId, BlockDeviceMappings: kept }, mayBegin);
    }
    // A persistent Spot request would launch a replacement, which has no tag and belongs to no promise.
    if (instance.SpotInstanceRequestId !== undefined) {
      await client.cancelSpotRequest(instance.SpotInstanceRequestId, mayBegin).catch((error: unknown) => {
        if (!isUnknownCall(error)) throw error;
      });
    }
    await client.terminate(InstanceId, mayBegin);
    list.recordTerminated(InstanceId);
    await spent.add(instance.ClientToken);
    await launches.forget(name);
  }

  async #clearSuspendedTag(instance: KnownInstance, { mayBegin }: StepControl): Promise<void> {
    if (tagOn(instance, suspendedTag) === undefined) return;
    await this.#deps.client.untag(instance.InstanceId, suspendedTag, mayBegin);
  }

  /** An accepted start can fall back to `stopped`, for lack of capacity or of a volume's encryption key. */
  async #untilStarted(name: string, before: KnownInstance, control: StepControl): Promise<void> {
    const staleUntilMs = performance.now() + this.#init.lagMs / 10;
    const history = ({ State, StateReason, StateTransitionReason, LaunchTime }: KnownInstance) =>
      JSON.stringify([State?.Name, StateReason, StateTransitionReason, LaunchTime]);
    let hasChanged = false;
    await this.#until(name, before, "running", control, (current) => {
      // While nothing has changed, the list may simply be lagging behind the start.
      hasChanged ||= history(current) !== history(before);
      if (current.State?.Name !== "stopped" || (!hasChanged && performance.now() < staleUntilMs)) return;
      throw new AgentError("OPERATION_FAILED", `${name} did not start, and is stopped again: ${reasonText(current)}`);
    });
  }

  async #until(
    name: string,
    instance: KnownInstance,
    wanted: InstanceState,
    control: StepControl,
    check?: (current: KnownInstance) => void,
  ): Promise<void> {
    const isReached = (current: KnownInstance) => {
      check?.(current);
      return stateOf(current) === wanted && current.State?.Name !== "pending";
    };
    if (await this.#poll(name, instance, stateChangeTimeoutMs, control, isReached)) return;
    throw new AgentError("OPERATION_FAILED", `${name} is not ${wanted} after ${stateChangeTimeoutMs / 60_000} minutes`);
  }

  /** Returns false after `limitMs`. An instance that is missing from one response does not count as terminated. */
  async #poll(
    name: string,
    { InstanceId }: KnownInstance,
    limitMs: number,
    { signal }: StepControl,
    isReached: (current: KnownInstance) => boolean,
  ): Promise<boolean> {
    const { client, list } = this.#deps;
    const endMs = performance.now() + limitMs;
    for (;;) {
      const current = await this.#find(name);
      if (current !== undefined && isReached(current)) return true;
      const [ended] = current === undefined ? await client.instances({ "instance-id": [InstanceId] }) : [];
      if (ended !== undefined && isTerminated(ended)) {
        list.recordTerminated(InstanceId);
        throw new AgentError("OPERATION_FAILED", `the instance of ${name} was terminated: ${reasonText(ended)}`);
      }
      const leftMs = endMs - performance.now();
      if (leftMs <= 0) return false;
      await wait(Math.min(this.#init.pollMs, leftMs), undefined, { signal }).catch((cause: unknown) => {
        throw new AgentError("ABORTED", `${name} is still changing its state`, { cause });
      });
    }
  }

  async #require(name: string, what: string): Promise<KnownInstance> {
    const instance = await this.#find(name);
    if (instance !== undefined) return instance;
    if (this.#deps.drafts.has(name)) throw invalidState(name, "not created yet", what);
    throw new AgentError("NOT_FOUND", `${name} has no instance in ${this.#deps.client.place}`);
  }

  async #find(name: string): Promise<KnownInstance | undefined> {
    const found = await this.#deps.list.of(name);
    const unknown = whyStateUnknown(name, found);
    if (unknown !== undefined) throw new AgentError("OPERATION_FAILED", unknown);
    return found[0];
  }
}

function invalidState(name: string, state: string, what: string): AgentError {
  return new AgentError("OPERATION_INVALID", `${name} is ${state} and cannot be ${what}`);
}
