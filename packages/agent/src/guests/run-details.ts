/** What a look at all domains does not tell, asked of the few where it matters. No look waits for an answer. */

import type { GuestId } from "@berth/claims";
import { childNamed, childrenNamed, domainSize, parseXml, type XmlElement } from "@berth/domain-xml";
import { isActive, type ObservedDomain } from "@berth/model";
import type { HostContext } from "../core/host-context.ts";
import type { HostHypervisors } from "./host-hypervisors.ts";
import type { Observer } from "./observer.ts";

interface Dependencies extends Pick<HostContext, "policy" | "ownership"> {
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
  readonly observer: Pick<Observer, "request">;
}

export interface RunDetail {
  agentUp?: boolean;
  memoryKib?: number;
  failedDisks?: readonly string[];
}

interface Asked {
  readonly run: number | undefined;
  detail: RunDetail;
  times: number;
  /** By `performance.now()`; infinity while an answer is awaited. */
  againMs: number;
}

/** A guest is asked after every look so many times, which is longer than any start waits for it, and then seldom. */
const eagerTimes = 150;
const seldomMs = 10_000;
/** Before its first policy a host counts no guest, and may have thousands. */
const askedAtOnce = 32;

export class RunDetails {
  readonly #deps: Dependencies;
  readonly #asked = new Map<GuestId, Asked>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  of({ name, run }: ObservedDomain): RunDetail | undefined {
    const asked = this.#asked.get(name);
    return asked?.run === run ? asked?.detail : undefined;
  }

  /** Memory of guests that merely run here. */
  get unbookedKib(): number {
    let sum = 0;
    for (const [guest, { detail }] of this.#asked) if (this.#isUnbooked(guest)) sum += detail.memoryKib ?? 0;
    return sum;
  }

  /** A guest agent is expected any moment. */
  get isEager(): boolean {
    return [...this.#asked].some(
      ([guest, { times, detail }]) => times < eagerTimes && !detail.agentUp && this.#awaitsAgent(guest),
    );
  }

  follow(domains: ReadonlyMap<string, ObservedDomain>): void {
    for (const [name, { run }] of this.#asked) {
      const domain = domains.get(name);
      if (domain === undefined || !isActive(domain.state) || domain.run !== run) this.#asked.delete(name);
    }
    const nowMs = performance.now();
    const due = [...domains.values()].filter((domain) => isActive(domain.state) && this.#isDue(domain, nowMs));
    for (const domain of due.slice(0, askedAtOnce)) void this.#ask(domain);
  }

  #awaitsAgent(guest: GuestId): boolean {
    return this.#deps.policy.promises.get(guest)?.placement?.up === "agent";
  }

  /** Placement does not count this guest's memory. */
  #isUnbooked(guest: GuestId): boolean {
    const { policy, ownership, hypervisors } = this.#deps;
    return !policy.guests.has(guest) && !ownership.owns(guest) && hypervisors.hasMemory(guest);
  }

  #isDue({ name, cause }: ObservedDomain, nowMs: number): boolean {
    const { detail, againMs = 0 } = this.#asked.get(name) ?? {};
    if (nowMs < againMs) return false;
    if (cause === "io-error" || (detail?.agentUp !== true && this.#awaitsAgent(name))) return true;
    return detail?.memoryKib === undefined && this.#isUnbooked(name);
  }

  async #ask(domain: ObservedDomain): Promise<void> {
    const asked = this.#asked.get(domain.name) ?? { run: domain.run, detail: {}, times: 0, againMs: 0 };
    this.#asked.set(domain.name, asked);
    asked.againMs = Number.POSITIVE_INFINITY;
    const before = asked.detail;
    // A hypervisor that does not answer is the next look's news.
    asked.detail = { ...before, ...(await this.#read(domain).catch(() => ({}))) };
    const isEager = ++asked.times < eagerTimes && domain.cause !== "io-error";
    asked.againMs = performance.now() + (isEager ? 500 : seldomMs);
    if (JSON.stringify(before) !== JSON.stringify(asked.detail)) this.#deps.observer.request();
  }

  async #read({ name, cause }: ObservedDomain): Promise<RunDetail> {
    const hypervisor = await this.#deps.hypervisors.of(name);
    const { texts } = await hypervisor.domainXml([name], "active", { fresh: new Set([name]) });
    const parse = parseXml(texts.get(name) ?? "");
    if (!parse.ok) return {};
    return {
      memoryKib: domainSize(parse.root).memoryKib ?? 0,
      ...(isAgentConnected(parse.root) && { agentUp: true }),
      ...(cause === "io-error" && { failedDisks: (await hypervisor.failedDisks?.(name)) ?? [] }),
    };
  }
}

/** libvirt says so once the guest agent has opened its channel. The guest is sent nothing, so one that hangs holds nothing up. */
function isAgentConnected(domain: XmlElement): boolean {
  return childrenNamed(childNamed(domain, "devices") ?? domain, "channel").some((channel) => {
    const target = childNamed(channel, "target")?.attributes;
    return target?.get("name") === "org.qemu.guest_agent.0" && target.get("state") === "connected";
  });
}
