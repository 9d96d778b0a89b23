/**
 * Containers of libvirt's lxc driver. libvirt defines, starts and ends them and has their networks; whether one runs is read from the
 * kernel, and what the driver cannot do is done past it or said.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Observation, ObservedDomain } from "@berth/model";
import type { DomainStep, Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor, PollOptions } from "../hypervisor.ts";
import { BehindLibvirt, refusalOf } from "../libvirt/behind-libvirt.ts";
import { containerOf, freeze, thaw } from "./container-freezer.ts";
import { type ContainerGroup, findContainers, freezerState, helperOf, killContainer } from "./container-groups.ts";

type StepOf<Kind extends DomainStep["kind"]> = Extract<DomainStep, { readonly kind: Kind }>;

/** How long the processes of a container may take to end. @default 20 s: milliseconds, unless one waits for a disk */
const endDeadlineMs = 20_000;
const pollMs = 20;
const askAgainMs = 200;

export interface ContainerHypervisorComponents {
  readonly libvirt: Hypervisor;
  readonly cgroupRoot?: string;
}

export class ContainerHypervisor extends BehindLibvirt {
  readonly #cgroupRoot: string | undefined;
  /** The group of one of libvirt's containers was seen from here, so a missing one means something. */
  #seesGroups = false;
  /** Containers that have ended, but that libvirt reported as running at the last poll. */
  #missed = new Set<string>();

  constructor({ libvirt, cgroupRoot }: ContainerHypervisorComponents) {
    super(libvirt);
    this.#cgroupRoot = cgroupRoot;
  }

  /** libvirt forgets a container whose helper died, and goes on to say "running" of one that was stopped past it, or ended as it started. */
  async observe(options?: PollOptions): Promise<Observation> {
    const observation = await this.libvirt.observe(options);
    const groups = findContainers(this.#cgroupRoot);
    this.#seesGroups ||= observation.domains.some((domain) => containerOf(domain, groups) !== undefined);
    this.#missed = new Set();
    const domains = observation.domains.map((domain): ObservedDomain => {
      const { run, ...rest } = domain;
      const isLost = this.#seesGroups && run !== undefined && containerOf(domain, groups) === undefined;
      // libvirt's number of a container is the pid of its helper.
      if (!isLost || helperOf(run) === domain.name) return asTheKernelSays(domain, groups);
      this.#missed.add(domain.name);
      return { ...rest, state: "shutoff" };
    });
    return { ...observation, domains };
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void> {
    if ("domain" in step && this.#missed.delete(step.domain) && this.#groupOf(step.domain) === undefined)
      await this.#destroy({ ...step, kind: "destroy-domain" });
    switch (step.kind) {
      case "start-domain":
        return this.#start(step);
      case "suspend-domain":
        return this.#suspend(step);
      case "resume-domain":
        return this.#resume(step, mayBegin);
      case "shutdown-domain":
        return this.#shutDown(step, signal);
      case "destroy-domain":
        return this.#destroy(step);
      case "remove-managed-save":
        // The memory of a container cannot be saved, so none is there.
        return;
      default:
        return this.libvirt.perform(step, signal, mayBegin);
    }
  }

  /** The driver starts nothing paused: the container runs for some milliseconds until it is stopped. */
  async #start(step: StepOf<"start-domain">): Promise<void> {
    const running = this.#groupOf(step.domain);
    if (running === undefined) await this.libvirt.perform({ ...step, paused: false, discardSave: false });
    else if (step.paused !== (freezerState(running) === "frozen"))
      throw new AgentError("OPERATION_INVALID", `'${step.domain}' is already running`);
    if (step.paused) await this.#suspend({ ...step, kind: "suspend-domain" });
  }

  /** By libvirt where its driver can, so that its other users see it too. */
  async #suspend(step: StepOf<"suspend-domain">): Promise<void> {
    const refusal = await refusalOf(this.libvirt.perform(step));
    const group = this.#groupOf(step.domain);
    if (group !== undefined) return freeze(group);
    if (refusal !== undefined) throw refusal;
  }

  async #resume(step: StepOf<"resume-domain">, mayBegin: () => void = () => {}): Promise<void> {
    const refusal = await refusalOf(this.libvirt.perform(step, undefined, mayBegin));
    const group = this.#groupOf(step.domain);
    if (group !== undefined && freezerState(group) !== "thawed") {
      mayBegin();
      thaw(group);
    } else if (refusal !== undefined) throw refusal;
  }

  async #shutDown(step: StepOf<"shutdown-domain">, signal: AbortSignal | undefined): Promise<void> {
    const group = this.#groupOf(step.domain);
    if (group === undefined || freezerState(group) === "thawed") {
      const refusal = await this.#ask(step, signal);
      const isOverdue = refusal?.code === "ABORTED" && step.askOnly !== true && signal?.aborted !== true;
      const hasEnded = group !== undefined && this.#groupOf(step.domain) === undefined;
      if (refusal !== undefined && !isOverdue && !hasEnded) throw refusal;
      if (refusal === undefined && step.askOnly === true) return;
    } else if (step.askOnly === true)
      throw new AgentError("ABORTED", `'${step.domain}' is paused and cannot respond to the request`);
    return this.#destroy({ ...step, kind: "destroy-domain" });
  }

  /** libvirt cannot ask a container in its first moments, which is no reason for force. @returns why it has not shut down */
  async #ask(step: StepOf<"shutdown-domain">, signal: AbortSignal | undefined): Promise<AgentError | undefined> {
    for (const endMs = performance.now() + step.timeoutMs; ; await delay(askAgainMs)) {
      const timeoutMs = Math.max(0, endMs - performance.now());
      const refusal = await refusalOf(this.libvirt.perform({ ...step, timeoutMs, askOnly: true }, signal));
      if (refusal?.code !== "ABORTED" || signal?.aborted === true || performance.now() >= endMs) return refusal;
    }
  }

  /** A process that is stopped does not end, so libvirt would wait for it in vain. */
  async #destroy(step: StepOf<"destroy-domain">): Promise<void> {
    const stopped = this.#groupOf(step.domain);
    if (stopped !== undefined && freezerState(stopped) !== "thawed") killContainer(stopped);
    for (const endMs = performance.now() + endDeadlineMs; ; await delay(pollMs)) {
      // libvirt fails where processes end while it kills them, and does it at the next try.
      const refusal = await refusalOf(this.libvirt.perform(step));
      if (refusal !== undefined && refusal.code !== "OPERATION_FAILED") throw refusal;
      const left = this.#groupOf(step.domain);
      if (left === undefined && refusal === undefined) return;
      if ((left !== undefined && !killContainer(left)) || performance.now() > endMs)
        throw refusal ?? new AgentError("OPERATION_FAILED", `the kernel refused to kill '${step.domain}'`);
    }
  }

  #groupOf(name: string): ContainerGroup | undefined {
    const group = containerOf({ name, uuid: "" }, findContainers(this.#cgroupRoot));
    this.#seesGroups ||= group !== undefined;
    return group;
  }
}

function asTheKernelSays(domain: ObservedDomain, groups: readonly ContainerGroup[]): ObservedDomain {
  const group = containerOf(domain, groups);
  if (group === undefined) return domain;
  const { cause: _cause, ...rest } = domain;
  return { ...rest, state: freezerState(group) === "frozen" ? "paused" : "running", run: domain.run ?? group.pid };
}
