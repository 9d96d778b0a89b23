/**
 * Tracks which members may still come up after this host has started.
 *
 * When a whole fleet starts, at its first deployment or after a power cut, the first host with a lease has no adverts
 * from the others. If it claimed every unowned guest it would get all of them, and guests stay with their owners. So
 * shortly after its own start, a host waits for missing members before it plans, and leaves them their former guests.
 *
 * The wait is bounded, and skips hosts that are known not to come. A member that has come up once in this agent run is
 * judged by its adverts from then on, and a member that a majority reported as expired in their first replies was
 * already gone. Safety does not depend on the wait, because every claim goes through the voters.
 */

import type { Membership } from "../base/membership.ts";
import type { Now } from "../base/time.ts";
import type { FleetHost, HostId } from "../base/types.ts";
import type { OverdueHosts } from "../holder/overdue-hosts.ts";

/** Wait after a start before claiming unknown guests: the 3 s bid window of an adoption, plus one round of gossip. */
export const settleMs = 4_000;
/**
 * The additional time for which missing members keep their guests.
 * @default 5 s: similar hosts boot within a few seconds of each other, and no guest is delayed by more than this
 */
const comeUpMs = 5_000;

export interface StartupBarrierDependencies {
  readonly late: OverdueHosts;
  readonly membership: Membership;
}

/** Records when each member was first seen in this agent run. All times are boot time. */
export class StartupBarrier {
  readonly #deps: StartupBarrierDependencies;
  readonly #self: HostId;
  readonly #powerUpMs: number;
  readonly #startedMs: number;
  #listed: ReadonlySet<HostId> | undefined;
  #others: readonly FleetHost[] = [];
  #writers: readonly HostId[] = [];
  #named = new Map<string, Set<HostId>>();
  readonly #firstSeenMs = new Map<HostId, number>();
  readonly #cameUpMs = new Map<HostId, number>();
  #firstLeaseMs = Number.POSITIVE_INFINITY;
  #lastLeaseMs = 0;

  constructor(deps: StartupBarrierDependencies, init: { readonly self: HostId; readonly powerUpMs: number }, now: Now) {
    this.#deps = deps;
    this.#self = init.self;
    this.#powerUpMs = init.powerUpMs;
    this.#startedMs = now.bootMs;
  }

  onMembers(hosts: readonly FleetHost[]): void {
    this.#listed = new Set(hosts.map(({ host }) => host));
    this.#others = hosts.filter(({ host, hypervisor }) => hypervisor && host !== this.#self);
    this.#writers = hosts.flatMap(({ host, observer }) => (observer === true || host === this.#self ? [] : host));
    this.#named = new Map();
    for (const { host, classes } of hosts)
      for (const name of classes) this.#named.set(name, new Set([...(this.#named.get(name) ?? []), host]));
  }

  /** Records a host's advert. A host has come up once it advertises a lease. */
  onHost(host: HostId, leased: boolean, now: Now): void {
    if (!this.#firstSeenMs.has(host)) this.#firstSeenMs.set(host, now.bootMs);
    if (leased && !this.#cameUpMs.has(host)) this.#cameUpMs.set(host, now.bootMs);
  }

  firstSeenMs(host: HostId): number {
    return this.#firstSeenMs.get(host) ?? Number.POSITIVE_INFINITY;
  }

  onLease(now: Now): void {
    this.#firstLeaseMs = Math.min(this.#firstLeaseMs, now.bootMs);
    this.#lastLeaseMs = now.bootMs;
  }

  get lastLeaseMs(): number {
    return this.#lastLeaseMs;
  }

  /** The other members that have a hypervisor; empty until the member list arrives. */
  get others(): readonly FleetHost[] {
    return this.#others;
  }

  /** The other members that can write a register, which are all but the observers. */
  get writers(): readonly HostId[] {
    return this.#writers;
  }

  /** Every member, including witnesses and this host; empty until the member list arrives. */
  get listed(): ReadonlySet<HostId> {
    return this.#listed ?? new Set();
  }

  /** Until when missing members are waited for; infinity before the first lease of this agent run. */
  get endsMs(): number {
    return Math.max(this.#startedMs + settleMs, this.#firstLeaseMs) + comeUpMs;
  }

  /** When the last other host was first seen. An unseen host counts as seen `timeoutMs` after this host's start. */
  allSeenMs(timeoutMs: number): number {
    const limitMs = this.#startedMs + timeoutMs;
    const seenMs = this.#others.map(({ host }) => Math.min(limitMs, this.#firstSeenMs.get(host) ?? limitMs));
    return Math.max(this.#startedMs, ...seenMs);
  }

  /** Removed hosts are never candidates, whatever they last advertised. Without a member list, every host counts. */
  isMember(host: HostId): boolean {
    return this.#listed?.has(host) ?? true;
  }

  /** From when the host could claim unowned guests, having waited for adverts. Undefined until it has come up. */
  readyMs(host: HostId): number | undefined {
    const cameUpMs = this.#cameUpMs.get(host);
    return cameUpMs === undefined ? undefined : Math.max(cameUpMs, (this.#firstSeenMs.get(host) ?? 0) + settleMs);
  }

  /** Whether the host has neither advertised a lease in this agent run nor is known to have been gone before it. */
  isMissing(host: HostId): boolean {
    if (this.#cameUpMs.has(host) || !this.#others.some((other) => other.host === host)) return false;
    return !this.#deps.late.wasGone(this.#deps.membership.voterIds, host);
  }

  /**
   * Returns until when an owner that has not come up keeps its guests; 0 for any other owner. After a power cut,
   * servers take minutes to boot, and not equally long. The voters' reports do not shorten that wait, because they list
   * every host that boots more slowly than they do as expired.
   */
  reservedUntilMs(owner: HostId): number {
    if (this.#cameUpMs.has(owner) || owner === this.#self || !this.isMember(owner)) return 0;
    return Math.max(this.#powerUpMs, this.isMissing(owner) ? this.endsMs : 0);
  }

  awaits(host: HostId, now: Now): boolean {
    return now.bootMs < this.endsMs && this.isMissing(host);
  }

  /** Undefined if the key is no host's name, so that any host may match. */
  namedBy(placementKey: string): ReadonlySet<HostId> | undefined {
    return this.#named.get(placementKey);
  }
}
