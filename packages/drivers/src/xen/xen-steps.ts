/** Steps try libvirt first, so that its other clients see the change; Xen's state is authoritative. */
import { setTimeout as delay } from "node:timers/promises";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Hypervisor } from "../hypervisor.ts";
import { refusalOf } from "../libvirt/libvirt-based-hypervisor.ts";
import { domainOf, type XenDomain, type Xl } from "./xl.ts";

type StepOf<Kind extends Step["kind"]> = Extract<Step, { readonly kind: Kind }>;

const pollMs = 500;
/** After this time `xl` destroys the guest. After an ignored `virsh shutdown`, libvirt would take 60 s. */
const destroyWaitMs = 10_000;
const libvirtCatchUpPolls = 20;
const pausesMax = 255;

export class XenSteps {
  readonly #libvirt: Hypervisor;
  readonly #xl: Xl;
  /** Shutdown requests that their guests have not acknowledged, by domain ID. */
  readonly #requests = new Map<number, AbortController>();

  constructor(deps: { readonly libvirt: Hypervisor; readonly xl: Xl }) {
    this.#libvirt = deps.libvirt;
    this.#xl = deps.xl;
  }

  async start(step: StepOf<"start-domain">): Promise<void> {
    const domain = await this.#find(step);
    if (domain === undefined || domain.state === "ended") return this.#libvirt.perform(step);
    if (step.paused !== (domain.state === "paused"))
      throw new AgentError("OPERATION_INVALID", `'${step.domain}' is ${domain.state} already`);
  }

  async suspend(step: StepOf<"suspend-domain">): Promise<void> {
    const refusal = await refusalOf(this.#libvirt.perform(step));
    const domain = await this.#find(step);
    if (domain === undefined && refusal !== undefined) throw refusal;
    if (domain?.state === "running") await this.#xl.command("pause", domain);
  }

  /** libvirt does not undo the dead-man's pause. Xen counts pauses, so each is undone in turn, after a lease check. */
  async resume(step: StepOf<"resume-domain">, mayBegin: () => void = () => {}): Promise<void> {
    const refusal = await refusalOf(this.#libvirt.perform(step, undefined, mayBegin));
    if (refusal?.code === "ABORTED") throw refusal;
    for (let pauses = 0; pauses <= pausesMax; pauses += 1) {
      const domain = await this.#find(step);
      if (domain === undefined && refusal !== undefined) throw refusal;
      if (domain?.state !== "paused") return;
      mayBegin();
      await this.#xl.command("unpause", domain);
    }
    throw new AgentError("OPERATION_FAILED", `'${step.domain}' is paused again as often as it is resumed`);
  }

  /** Uses `xl`, because libvirt would wait a minute for an unresponsive guest and list no guests in the meantime. */
  async shutDown(step: StepOf<"shutdown-domain">, signal: AbortSignal | undefined): Promise<void> {
    const endMs = performance.now() + step.timeoutMs;
    const initial = await this.#find(step);
    if (initial?.state === "running") this.#requestShutdown(initial);
    let domain = initial;
    while (domain !== undefined && domain.state !== "paused" && performance.now() < endMs && !signal?.aborted) {
      await delay(Math.min(pollMs, endMs - performance.now()), undefined, { signal }).catch(() => {});
      domain = await this.#find(step);
    }
    if (domain !== undefined && (step.askOnly === true || signal?.aborted === true))
      throw new AgentError("ABORTED", `'${step.domain}' has not shut down yet`);
    await this.destroy({ ...step, kind: "destroy-domain" });
    if (initial !== undefined) this.#requests.get(initial.id)?.abort();
  }

  async destroy(step: StepOf<"destroy-domain">): Promise<void> {
    const byLibvirt = refusalOf(this.#libvirt.perform(step));
    await settledWithin(destroyWaitMs, byLibvirt);
    const remaining = await this.#find(step);
    const failure = remaining && (await refusalOf(this.#xl.command("destroy", remaining)));
    let refusal = await byLibvirt;
    if (failure !== undefined && (await this.#find(step)) !== undefined) throw failure;
    for (let polls = 0; refusal?.code === "OPERATION_FAILED" && polls < libvirtCatchUpPolls; polls += 1) {
      await delay(pollMs);
      refusal = await refusalOf(this.#libvirt.perform(step));
    }
    if (refusal !== undefined) throw refusal;
  }

  /** Stops waiting for acknowledgments. The shutdown requests themselves stay in effect. */
  close(): void {
    for (const request of this.#requests.values()) request.abort();
  }

  /** Requests a shutdown. A failed request is treated like an ignored one: the timeout expires. */
  #requestShutdown(domain: XenDomain): void {
    if (this.#requests.has(domain.id)) return;
    const request = new AbortController();
    this.#requests.set(domain.id, request);
    const forget = () => this.#requests.delete(domain.id);
    this.#xl.requestShutdown(domain, request.signal).then(forget, forget);
  }

  async #find(step: { readonly domain: string }): Promise<XenDomain | undefined> {
    return domainOf(await this.#xl.domains(), step.domain);
  }
}
