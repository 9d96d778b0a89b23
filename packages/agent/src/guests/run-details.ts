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

interface QueryState {
  readonly run: number | undefined;
  detail: RunDetail;
  times: number;
  nextQueryMs: number;
}

/** A guest is queried at each of this many polls, which outlast any wait for its start, then every `slowIntervalMs`. */
const eagerTimes = 150;
const slowIntervalMs = 10_000;
/** Before the first policy is loaded, all guests need a query, and there may be thousands. */
const queriesPerPollMax = 32;

export class RunDetails {
  readonly #deps: Dependencies;
  readonly #queries = new Map<GuestId, QueryState>();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  of({ name, run }: ObservedDomain): RunDetail | undefined {
    const query = this.#queries.get(name);
    return query?.run === run ? query?.detail : undefined;
  }

  get unaccountedKib(): number {
    let sum = 0;
    for (const [guest, { detail }] of this.#queries) if (this.#isUnaccounted(guest)) sum += detail.memoryKib ?? 0;
    return sum;
  }

  /** Whether a guest agent is expected to connect soon, so that polls should be frequent. */
  get isEager(): boolean {
    return [...this.#queries].some(
      ([guest, { times, detail }]) => times < eagerTimes && !detail.agentUp && this.#awaitsAgent(guest),
    );
  }

  follow(domains: ReadonlyMap<string, ObservedDomain>): void {
    for (const [name, { run }] of this.#queries) {
      const domain = domains.get(name);
      if (domain === undefined || !isActive(domain.state) || domain.run !== run) this.#queries.delete(name);
    }
    const nowMs = performance.now();
    const due = [...domains.values()].filter((domain) => isActive(domain.state) && this.#isDue(domain, nowMs));
    for (const domain of due.slice(0, queriesPerPollMax)) void this.#query(domain);
  }

  #awaitsAgent(guest: GuestId): boolean {
    return this.#deps.policy.promises.get(guest)?.placement?.up === "agent";
  }

  #isUnaccounted(guest: GuestId): boolean {
    const { policy, ownership, hypervisors } = this.#deps;
    return !policy.guests.has(guest) && !ownership.owns(guest) && hypervisors.hasMemory(guest);
  }

  #isDue({ name, cause }: ObservedDomain, nowMs: number): boolean {
    const { detail, nextQueryMs: againMs = 0 } = this.#queries.get(name) ?? {};
    if (nowMs < againMs) return false;
    if (cause === "io-error" || (detail?.agentUp !== true && this.#awaitsAgent(name))) return true;
    return detail?.memoryKib === undefined && this.#isUnaccounted(name);
  }

  async #query(domain: ObservedDomain): Promise<void> {
    const query = this.#queries.get(domain.name) ?? { run: domain.run, detail: {}, times: 0, nextQueryMs: 0 };
    this.#queries.set(domain.name, query);
    query.nextQueryMs = Number.POSITIVE_INFINITY;
    const before = query.detail;
    // Ignore errors: the next poll reports an unresponsive hypervisor.
    query.detail = { ...before, ...(await this.#read(domain).catch(() => ({}))) };
    const isEager = ++query.times < eagerTimes && domain.cause !== "io-error";
    query.nextQueryMs = performance.now() + (isEager ? 500 : slowIntervalMs);
    if (JSON.stringify(before) !== JSON.stringify(query.detail)) this.#deps.observer.request();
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

/** Only libvirt's view of the channel is read, so a hung guest cannot block the check. */
function isAgentConnected(domain: XmlElement): boolean {
  return childrenNamed(childNamed(domain, "devices") ?? domain, "channel").some((channel) => {
    const target = childNamed(channel, "target")?.attributes;
    return target?.get("name") === "org.qemu.guest_agent.0" && target.get("state") === "connected";
  });
}
