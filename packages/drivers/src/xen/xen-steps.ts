/** Steps that change whether a guest of Xen executes. libvirt goes first, so that its other users see it; Xen has the last word. */
import { setTimeout as delay } from "node:timers/promises";
import type { Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Hypervisor } from "../hypervisor.ts";
import { refusalOf } from "../libvirt/libvirt-based-hypervisor.ts";
import { domainOf, type XenDomain, type Xl } from "./xl.ts";

type StepOf<Kind extends Step["kind"]> = Extract<Step, { readonly kind: Kind }>;

const pollMs = 500;
/** libvirt may take so long to begin a destroy. @default 10 s: after an unheard `virsh shutdown` it would take 60 */
const destroyPatienceMs = 10_000;
/** So many looks may pass until libvirt learns of an end that was not its doing. */
const learningLooks = 20;
/** As many as Xen counts. */
const pausesMax = 255;

export class XenSteps {
  readonly #libvirt: Hypervisor;
  readonly #xl: Xl;
  /** Requests to shut down that their guests have not taken note of, by the guest's number. */
  readonly #requests = new Map<number, AbortController>();

  constructor(components: { readonly libvirt: Hypervisor; readonly xl: Xl }) {
    this.#libvirt = components.libvirt;
    this.#xl = components.xl;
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
    if (domain?.state === "running") await this.#xl.order("pause", domain);
  }

  /** libvirt takes back its own pause only, and knows nothing of the dead-man's. Xen counts pauses, and the lease is checked before each is undone. */
  async resume(step: StepOf<"resume-domain">, mayBegin: () => void = () => {}): Promise<void> {
    const refusal = await refusalOf(this.#libvirt.perform(step, undefined, mayBegin));
    if (refusal?.code === "ABORTED") throw refusal;
    for (let pauses = 0; pauses <= pausesMax; pauses += 1) {
      const domain = await this.#find(step);
      if (domain === undefined && refusal !== undefined) throw refusal;
      if (domain?.state !== "paused") return;
      mayBegin();
      await this.#xl.order("unpause", domain);
    }
    throw new AgentError("OPERATION_FAILED", `'${step.domain}' is paused again as often as it is resumed`);
  }

  /** Past libvirt, which waits a minute for a guest that does not hear, and meanwhile lists no guest at all. */
  async shutDown(step: StepOf<"shutdown-domain">, signal: AbortSignal | undefined): Promise<void> {
    const endMs = performance.now() + step.timeoutMs;
    const asked = await this.#find(step);
    if (asked?.state === "running") this.#ask(asked);
    let domain = asked;
    while (domain !== undefined && domain.state !== "paused" && performance.now() < endMs && !signal?.aborted) {
      await delay(Math.min(pollMs, endMs - performance.now()), undefined, { signal }).catch(() => {});
      domain = await this.#find(step);
    }
    if (domain !== undefined && (step.askOnly === true || signal?.aborted === true))
      throw new AgentError("ABORTED", `'${step.domain}' has not shut down yet`);
    await this.destroy({ ...step, kind: "destroy-domain" });
    if (asked !== undefined) this.#requests.get(asked.id)?.abort();
  }

  async destroy(step: StepOf<"destroy-domain">): Promise<void> {
    const byLibvirt = refusalOf(this.#libvirt.perform(step));
    await settledWithin(destroyPatienceMs, byLibvirt);
    const left = await this.#find(step);
    const failure = left && (await refusalOf(this.#xl.order("destroy", left)));
    let refusal = await byLibvirt;
    if (failure !== undefined && (await this.#find(step)) !== undefined) throw failure;
    for (let looks = 0; refusal?.code === "OPERATION_FAILED" && looks < learningLooks; looks += 1) {
      await delay(pollMs);
      refusal = await refusalOf(this.#libvirt.perform(step));
    }
    if (refusal !== undefined) throw refusal;
  }

  /** Waits for no guest any more. What they were asked stands. */
  close(): void {
    for (const request of this.#requests.values()) request.abort();
  }

  /** A guest that cannot be asked is as one that does not hear: its time runs out. */
  #ask(domain: XenDomain): void {
    if (this.#requests.has(domain.id)) return;
    const request = new AbortController();
    this.#requests.set(domain.id, request);
    const forget = () => this.#requests.delete(domain.id);
    this.#xl.askToShutDown(domain, request.signal).then(forget, forget);
  }

  async #find(step: { readonly domain: string }): Promise<XenDomain | undefined> {
    return domainOf(await this.#xl.domains(), step.domain);
  }
}
