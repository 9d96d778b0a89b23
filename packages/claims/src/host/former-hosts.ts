/** Ends the protocol's state of hosts that were removed or replaced, as `rules/lifetimes.ts` decides. */

import type { Now } from "../base/time.ts";
import type { FleetHost, HostId } from "../base/types.ts";
import { isFresh } from "../guests/claiming/copies.ts";
import type { ControllerContext } from "../guests/context.ts";
import { hostEndings } from "../rules/lifetimes.ts";
import type { Voter } from "../voter/voter.ts";

export class FormerHosts {
  readonly #context: ControllerContext;
  readonly #voter: Voter | undefined;
  #members: readonly FleetHost[] = [];
  /** A host that joins under one of these names counts as a replacement. */
  #removed: readonly FleetHost[] = [];
  /** The removed hosts whose adverts are still stored. */
  #withAdverts = new Set<HostId>();

  constructor(context: ControllerContext, voter: Voter | undefined) {
    this.#context = context;
    this.#voter = voter;
  }

  onMembers(members: readonly FleetHost[], now: Now): void {
    const { self, rules, reports } = this.#context;
    const before = [...this.#members, ...this.#removed].filter(({ host }) => host !== self);
    const endings = hostEndings(before, members);
    this.#members = members;
    this.#removed = before.filter(({ host }) => endings.get(host) === "removal");
    this.#withAdverts = new Set(this.#removed.map(({ host }) => host));
    for (const [host, ending] of endings) if (ending === "replacement") this.#onReplaced(host, now);
    // A stored report can be of a host that was removed before this agent run.
    const listed = new Set(members.map(({ host }) => host));
    reports.drop((host) => rules.endsWith("unclaimed domains", listed.has(host) ? endings.get(host) : "removal"));
  }

  /**
   * Drops the adverts of removed hosts once they are stale, because their guests run until the lease ends. Those of a
   * host with pins stay until `confirm-dead`, so that `reset-quorum` finds the pins.
   */
  tick(now: Now): void {
    const { gossip, here, rules } = this.#context;
    for (const host of this.#withAdverts) {
      const { pins = 0, inc = 0 } = gossip.store.reportOf(host) ?? {};
      const hasPins = pins > 0 && (here.confirmedOff.get(host) ?? 0) < inc;
      if (hasPins || isFresh(this.#context, host, now) || !rules.endsWith("adverts", "removal")) continue;
      this.#withAdverts.delete(host);
      this.#dropAdverts(host);
    }
  }

  #onReplaced(host: HostId, now: Now): void {
    const { rules, holds } = this.#context;
    this.#voter?.state.replaced.add(host);
    if (rules.endsWith("adverts", "replacement")) this.#dropAdverts(host);
    // An announcement with an owner keeps the other hosts' guests running without a quorum.
    if (rules.endsWith("restart announcement", "replacement") && holds.restartOf(host)?.owner === undefined)
      holds.expire({ kind: "restart", name: host }, now);
  }

  #dropAdverts(host: HostId): void {
    const { gossip, here, all, advertChanged, touch } = this.#context;
    // Only the advert shows that the host has come back since an operator confirmed that it was off.
    if ((gossip.store.hosts.get(host)?.inc ?? 0) > (here.confirmedOff.get(host) ?? 0)) here.confirmedOff.delete(host);
    gossip.forget(host);
    for (const g of all.values()) {
      if (g.known?.owner === host) advertChanged(g);
      touch(g);
    }
  }
}
