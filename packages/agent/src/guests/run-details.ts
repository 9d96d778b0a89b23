/** Fetches details that a poll omits, only for the few domains that need them. Polls never wait for these queries. */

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
  /** Time of the next query, by `performance.now()`; infinite while a query is in progress. */
  againMs: number;
}

/**
 * A guest is queried after every poll this many times, which outlasts any wait for its start, and then every
 * `slowIntervalMs`.
 */
const eagerTimes = 150;
const seldomMs = 10_000;
/**
 * Limit on queries per poll. Before the first policy is loaded, all guests need a query, and there may be thousands.
 */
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

  /** Total memory of running guests that placement does not account for. */
  get unbookedKib(): number {
    let sum = 0;
    for (const [guest, { detail }] of this.#asked) if (this.#isUnbooked(guest)) sum += detail.memoryKib ?? 0;
    return sum;
  }

  /** Whether a guest agent is expected to connect soon, so that polls should be frequent. */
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

  /** Whether placement leaves this guest's memory out of its accounting. */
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
    // Ignore errors: the next poll reports an unresponsive hypervisor.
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

/**
 * Whether libvirt reports that the guest agent has opened its channel. Nothing is sent to the guest, so a hung guest
 * cannot block the check.
 */
function isAgentConnected(domain: XmlElement): boolean {
  return childrenNamed(childNamed(domain, "devices") ?? domain, "channel").some((channel) => {
    const target = childNamed(channel, "target")?.attributes;
    return target?.get("name") === "org.qemu.guest_agent.0" && target.get("state") === "connected";
  });
}
