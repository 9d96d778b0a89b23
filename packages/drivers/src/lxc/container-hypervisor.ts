/**
 * Containers of libvirt's lxc driver. libvirt defines, starts and stops them and manages their networks. Their state is
 * read from the kernel, and operations that the driver lacks are done directly or reported as errors.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Observation, ObservedDomain } from "@berth/model";
import type { DomainStep, Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor, PollOptions } from "../hypervisor.ts";
import { LibvirtBasedHypervisor, refusalOf } from "../libvirt/libvirt-based-hypervisor.ts";
import { freeze, thaw } from "./container-freezer.ts";
import {
  type ContainerGroup,
  type ContainerPaths,
  findContainers,
  freezerState,
  groupsOf,
  killContainer,
} from "./container-groups.ts";
import { isHelperOf } from "./container-helper.ts";
import { fitsMachine, machineName } from "./container-names.ts";
import { cancelStart } from "./pending-starts.ts";

type StepOf<Kind extends DomainStep["kind"]> = Extract<DomainStep, { readonly kind: Kind }>;

/** Timeout for a container's processes to exit. They take milliseconds, unless one is blocked on a disk. */
const endDeadlineMs = 20_000;
const pollMs = 20;
const shutdownRetryMs = 200;
const startCheckMs = 100;

export interface ContainerHypervisorDependencies extends ContainerPaths {
  readonly libvirt: Hypervisor;
}

export class ContainerHypervisor extends LibvirtBasedHypervisor {
  readonly #paths: ContainerPaths;
  #domains: readonly ObservedDomain[] = [];
  /** Only if this process has ever seen a container's cgroup does a missing one prove that a container has ended. */
  #seesGroups = false;
  /** Containers that have ended, but that libvirt reported as running at the last poll. */
  #missed = new Set<string>();

  constructor({ libvirt, ...paths }: ContainerHypervisorDependencies) {
    super(libvirt);
    this.#paths = paths;
  }

  /**
   * Corrects libvirt's states by the cgroups. libvirt loses track of a container whose helper died, and still reports
   * "running" for a container that was frozen directly or exited during startup.
   */
  async observe(options?: PollOptions): Promise<Observation> {
    const observation = await this.libvirt.observe(options);
    const { groups } = findContainers(this.#paths);
    this.#domains = observation.domains;
    const matched = observation.domains.map((domain) => [domain, this.#match(domain.name, groups)] as const);
    this.#missed = new Set();
    const domains = matched.map(([domain, match]): ObservedDomain => {
      const { run, cause: _cause, unknownReason: _reason, ...rest } = domain;
      if (match.unknownReason !== undefined) return { ...rest, state: "unknown", unknownReason: match.unknownReason };
      const { group } = match;
      if (group !== undefined)
        return { ...rest, state: freezerState(group) === "frozen" ? "paused" : "running", run: run ?? group.pid };
      // A container's domain ID is the PID of its helper.
      if (!this.#seesGroups || run === undefined || isHelperOf(run, domain.name)) return domain;
      this.#missed.add(domain.name);
      return { ...rest, state: "shutoff" };
    });
    return { ...observation, domains };
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void> {
    if ("domain" in step) await this.#requireKnown(step.domain);
    if ("domain" in step && this.#missed.delete(step.domain) && this.#groupOf(step.domain) === undefined)
      await this.#destroy({ ...step, kind: "destroy-domain" });
    switch (step.kind) {
      case "start-domain":
        return this.#start(step, mayBegin);
      case "suspend-domain":
        return this.#suspend(step);
      case "resume-domain":
        return this.#resume(step, mayBegin);
      case "shutdown-domain":
        return this.#shutDown(step, signal);
      case "destroy-domain":
        return this.#destroy(step);
      case "remove-managed-save":
        // A container's memory cannot be saved, so there is no managed save image.
        return;
      default:
        return this.libvirt.perform(step, signal, mayBegin);
    }
  }

  /** The lxc driver cannot start a container paused, so it runs for a few milliseconds until it is frozen. */
  async #start(step: StepOf<"start-domain">, mayBegin?: () => void): Promise<void> {
    const running = this.#groupOf(step.domain);
    if (running === undefined) await this.#launch(step, mayBegin);
    else if (step.paused !== (freezerState(running) === "frozen"))
      throw new AgentError("OPERATION_INVALID", `'${step.domain}' is already running`);
    if (step.paused) await this.#suspend({ ...step, kind: "suspend-domain" });
  }

  /** Cancels the start once it is no longer allowed, or if the call fails: libvirt may go on without its client. */
  async #launch(step: StepOf<"start-domain">, mayBegin: () => void = () => {}): Promise<void> {
    let refusal: unknown;
    const timer = setInterval(() => {
      try {
        mayBegin();
      } catch (error) {
        refusal = error;
        cancelStart(step.domain, this.#paths);
      }
    }, startCheckMs);
    try {
      await this.libvirt.perform({ ...step, paused: false, discardSave: false }, undefined, mayBegin);
    } catch (error) {
      cancelStart(step.domain, this.#paths);
      throw refusal ?? error;
    } finally {
      clearInterval(timer);
    }
  }

  /** Tries libvirt first, so that its other clients see the pause too, and then freezes the cgroup. */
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
      const refusal = await this.#requestShutdown(step, signal);
      const isOverdue = refusal?.code === "ABORTED" && step.askOnly !== true && signal?.aborted !== true;
      const hasEnded = group !== undefined && this.#groupOf(step.domain) === undefined;
      if (refusal !== undefined && !isOverdue && !hasEnded) throw refusal;
      if (refusal === undefined && step.askOnly === true) return;
    } else if (step.askOnly === true)
      throw new AgentError("ABORTED", `'${step.domain}' is paused and cannot respond to the request`);
    return this.#destroy({ ...step, kind: "destroy-domain" });
  }

  /**
   * Requests a shutdown, and retries until the timeout: libvirt cannot deliver the request just after a start, which is
   * no reason to use force.
   * @returns the error if the container has not shut down
   */
  async #requestShutdown(
    step: StepOf<"shutdown-domain">,
    signal: AbortSignal | undefined,
  ): Promise<AgentError | undefined> {
    for (const endMs = performance.now() + step.timeoutMs; ; await delay(shutdownRetryMs)) {
      const timeoutMs = Math.max(0, endMs - performance.now());
      const refusal = await refusalOf(this.libvirt.perform({ ...step, timeoutMs, askOnly: true }, signal));
      if (refusal?.code !== "ABORTED" || signal?.aborted === true || performance.now() >= endMs) return refusal;
    }
  }

  /** A frozen container is killed directly, because libvirt would wait in vain for its processes to exit. */
  async #destroy(step: StepOf<"destroy-domain">): Promise<void> {
    const stopped = this.#groupOf(step.domain);
    if (stopped !== undefined && freezerState(stopped) !== "thawed") killContainer(stopped);
    for (const endMs = performance.now() + endDeadlineMs; ; await delay(pollMs)) {
      // libvirt fails if processes exit while it kills them, and succeeds on the next attempt.
      const refusal = await refusalOf(this.libvirt.perform(step));
      if (refusal !== undefined && refusal.code !== "OPERATION_FAILED") throw refusal;
      const remaining = this.#groupOf(step.domain);
      if (remaining === undefined && refusal === undefined) return;
      if ((remaining !== undefined && !killContainer(remaining)) || performance.now() > endMs)
        throw refusal ?? new AgentError("OPERATION_FAILED", `the kernel refused to kill '${step.domain}'`);
    }
  }

  /** In an unknown state, a step could start a second copy, or kill another guest's container. */
  async #requireKnown(name: string): Promise<void> {
    const candidates = groupsOf({ name, uuid: "" }, findContainers(this.#paths).groups);
    if (candidates.every(({ owner }) => owner !== undefined)) return;
    this.#domains = (await this.libvirt.observe({ brief: true })).domains;
    const { unknownReason } = this.#match(name, findContainers(this.#paths).groups);
    if (unknownReason !== undefined)
      throw new AgentError("OPERATION_FAILED", `the state of '${name}' is unknown: ${unknownReason}`);
  }

  #groupOf(name: string): ContainerGroup | undefined {
    return this.#match(name, findContainers(this.#paths).groups).group;
  }

  /** An ownerless cgroup is attributed to the guest only if its name matches no other inactive guest. */
  #match(name: string, groups: readonly ContainerGroup[]): { group?: ContainerGroup; unknownReason?: string } {
    const ownerOf = ({ owner, machine }: ContainerGroup) =>
      owner?.name ??
      this.#domains.find((one) => one.run !== undefined && machineName(one.run, one.name) === machine)?.name;
    const candidates = groupsOf({ name, uuid: "" }, groups);
    const group =
      candidates.find((one) => ownerOf(one) === name) ?? candidates.find((one) => ownerOf(one) === undefined);
    if (group === undefined) return {};
    this.#seesGroups = true;
    if (ownerOf(group) === name) return { group };
    const rival = this.#domains.find(
      (one) => one.name !== name && one.run === undefined && fitsMachine(one.name, group.machine),
    );
    if (rival === undefined) return { group };
    return {
      unknownReason: `libvirt has lost track of the processes in ${group.directory}, which may belong to ${name} or ${rival.name}; end them`,
    };
  }
}
