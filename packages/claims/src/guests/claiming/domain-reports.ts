/**
 * Keeps each other host's last complete report of its unclaimed domains. The reports are persisted, because gossip
 * forgets a host that is down once all other agents have restarted.
 */

import type { Outbox } from "../../base/outbox.ts";
import type { Now } from "../../base/time.ts";
import type { FleetHost, GuestId, HostId } from "../../base/types.ts";
import type { DurableRecord } from "../../formats/records.ts";
import type { Gossip } from "../../gossip/gossip.ts";

/**
 * A new name in a report is persisted at once. Other changes are collected for this long, because losing one only
 * delays a start, and adopting a host's guests changes its report once for each.
 */
const persistDelayMs = 5_000;

interface Dependencies {
  readonly self: HostId;
  readonly gossip: Gossip;
  readonly outbox: Outbox;
}

interface Report {
  readonly names: ReadonlySet<GuestId>;
  /** Absent if the report does not come from the gossip of this agent run. */
  readonly digest?: string;
}

export class DomainReports {
  readonly #deps: Dependencies;
  readonly #reports: Map<HostId, Report>;
  #persistAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: Dependencies, durable: readonly DurableRecord[]) {
    const stored = durable.find((record) => record.kind === "domain-reports")?.value;
    const hosts = stored?.version === 1 ? stored.hosts : [];
    this.#deps = deps;
    this.#reports = new Map(hosts.map(([host, names]) => [host, { names: new Set(names) }]));
  }

  hasReported(host: HostId): boolean {
    return this.#reports.has(host);
  }

  /** Whether the host's last complete report, or a later advert, shows a domain of this name without a claim. */
  lists(host: HostId, guest: GuestId): boolean {
    return this.#reports.get(host)?.names.has(guest) || this.#deps.gossip.store.unclaimedOn(host).names.has(guest);
  }

  /** Whether the host's advert announces other unclaimed domains than those whose adverts have arrived. */
  isArriving(host: HostId): boolean {
    const { store } = this.#deps.gossip;
    const announced = store.reportOf(host)?.unclaimed;
    return announced !== undefined && announced !== store.unclaimedOn(host).digest;
  }

  /** A host sends its first advert only after it has listed its domains. Returns true for a host's first report. */
  onAdverts(host: HostId, now: Now): boolean {
    const { self, gossip } = this.#deps;
    const [before, { names, digest }] = [this.#reports.get(host), gossip.store.unclaimedOn(host)];
    if (host === self || before?.digest === digest || !gossip.store.hosts.has(host) || this.isArriving(host))
      return false;
    this.#set(host, { names: new Set(names), digest }, now);
    return before === undefined;
  }

  /** An operator has confirmed that the host is off, so it runs nothing. Gossip would not repeat that after a crash. */
  onConfirmedOff(host: HostId, now: Now): void {
    if (this.#reports.get(host)?.names.size !== 0) this.#persistAtMs = 0;
    this.#set(host, { names: new Set() }, now);
  }

  /** A host that joins again may have started guests meanwhile, so the report of a removed host is dropped. */
  onMembers(members: readonly FleetHost[]): void {
    const listed = new Set(members.map(({ host }) => host));
    for (const host of this.#reports.keys()) if (!listed.has(host) && this.#reports.delete(host)) this.#persistAtMs = 0;
  }

  tick(now: Now): void {
    if (now.bootMs < this.#persistAtMs) return;
    this.#persistAtMs = Number.POSITIVE_INFINITY;
    const hosts = [...this.#reports].map(([host, { names }]) => [host, [...names]] as const);
    this.#deps.outbox.persist({ kind: "domain-reports", value: { version: 1, hosts } });
  }

  #set(host: HostId, report: Report, now: Now): void {
    const before = this.#reports.get(host)?.names;
    this.#reports.set(host, report);
    if (before !== undefined && [...report.names].some((name) => !before.has(name))) this.#persistAtMs = 0;
    else if (before?.size !== report.names.size)
      this.#persistAtMs = Math.min(this.#persistAtMs, now.bootMs + persistDelayMs);
  }
}
