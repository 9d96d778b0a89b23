/**
 * Avoids a pause during a planned agent restart: the host first takes a long lease, and the next agent run returns it.
 * This affects only timing; safety rests on `long-lease.ts`, as for any hold.
 *
 * The restart is announced as a hold order under its own subject. So the next agent run finds it in the store, an
 * operator's hold is never affected, and of two voters that stop together at least one learns of the other. A voter
 * whose exit would cost the quorum asks all hosts to take a long lease, and waits until they have one.
 *
 * A voter that powers off does the same under another subject, but only for hosts that still have guests to run.
 */
import type { OperatorCommand } from "../base/events.ts";
import type { Membership } from "../base/membership.ts";
import { majority } from "../base/quorum.ts";
import type { DeadManFeed } from "../base/ready.ts";
import type { Now } from "../base/time.ts";
import type { HostId, Voter as VoterEntry } from "../base/types.ts";
import type { Gossip } from "../gossip/gossip.ts";
import type { Holder } from "../holder/holder.ts";
import type { Rules } from "../rules/rules.ts";
import type { Voter } from "../voter/voter.ts";
import type { HoldOrders } from "./hold-orders.ts";
import type { LongLease } from "./long-lease.ts";

/** How long the last voter of a quorum stays after the orders change, to answer the requests that this causes. */
const lingerMs = 250;
/** How long a power-off is announced if a quorum remains: until the voter has certainly stopped responding. */
const exitMs = 15_000;

interface Dependencies {
  readonly self: HostId;
  readonly hypervisor: boolean;
  readonly rules: Rules;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
  readonly gossip: Gossip;
  readonly longLease: LongLease;
  readonly voter: Voter | undefined;
}

/** A planned stop of this agent. Times are boot time. */
interface Stop {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stamp: number;
  readonly powersOff: boolean;
  coversAll: boolean;
  /** The version of the orders, and since when it has been unchanged with all hosts covered by long leases. */
  quiet?: { readonly version: number; readonly sinceMs: number } | undefined;
}

export class RestartGrace {
  readonly #deps: Dependencies;
  #stop: Stop | undefined;
  #isReturning: boolean;
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: Dependencies, earlierFeed: DeadManFeed | undefined) {
    this.#deps = deps;
    const announced = deps.holds.restartOf(deps.self);
    this.#isReturning = announced !== undefined;
    deps.longLease.ownUntilMs = Math.min(announced?.untilMs ?? 0, earlierFeed?.deadline.bootMs ?? 0);
  }

  /**
   * Announces the restart or power-off. A host without guests takes no long lease, which would only delay its own
   * reboot and voter changes.
   */
  begin(
    { forMs, stamp, powersOff = false }: Extract<OperatorCommand, { kind: "restarting" }>,
    hasGuests: boolean,
    now: Now,
  ): void {
    const { hypervisor, holder, longLease, rules, voter } = this.#deps;
    if (powersOff && !rules.shutdown.coversOthers(voter?.active === true && this.#dependents(true, now).length > 0))
      return;
    if (hypervisor && !holder.isLeased(now)) return;
    this.#isReturning = false;
    this.#stop = { sinceMs: now.bootMs, untilMs: now.bootMs + forMs, stamp, powersOff, coversAll: false };
    longLease.ownUntilMs = hasGuests && !powersOff ? this.#stop.untilMs : 0;
    this.#announce(this.#stop, now);
  }

  /** Whether the agent may exit, because waiting longer would gain nothing. */
  mayStop(now: Now): boolean {
    const stop = this.#stop;
    if (stop === undefined) return true;
    if (!this.#deps.longLease.isSettled) return false;
    if (stop.coversAll) return stop.quiet !== undefined && now.bootMs >= stop.quiet.sinceMs + lingerMs;
    return this.#quorumRemains(({ voter }) => this.#deps.longLease.hasAgreed(voter));
  }

  tick(now: Now): void {
    this.nextMs = Number.POSITIVE_INFINITY;
    if (this.#isReturning) this.#return(now);
    const stop = this.#stop;
    if (stop === undefined || now.bootMs >= stop.untilMs) return;
    const { self, holds, membership, longLease } = this.#deps;
    if (stop.coversAll) {
      // The announcement is repeated if a host that has just booted has ended it as an old one.
      if (stop.powersOff && holds.inForce({ kind: "power-off", name: self }) === undefined) this.#announce(stop, now);
      if (!this.#areAllCovered(stop, now)) stop.quiet = undefined;
      else if (stop.quiet?.version !== holds.version) stop.quiet = { version: holds.version, sinceMs: now.bootMs };
      return;
    }
    const answeredMs = stop.sinceMs + membership.config.profile.renewMs;
    if (now.bootMs < answeredMs) this.nextMs = answeredMs;
    if (this.#quorumRemains(({ voter }) => now.bootMs < answeredMs || longLease.hasAgreed(voter))) return;
    stop.coversAll = true;
    this.#announce(stop, now);
  }

  #announce({ untilMs, stamp, powersOff, coversAll }: Stop, now: Now): void {
    const { self, holds } = this.#deps;
    const kind = powersOff ? "power-off" : "restart";
    const order = { serial: stamp, remainingMs: powersOff && !coversAll ? exitMs : untilMs - now.bootMs };
    holds.order({ kind, name: self }, { ...order, ...(coversAll && { owner: self }) }, now);
  }

  #quorumRemains(responds: (voter: VoterEntry) => boolean): boolean {
    const { self, holds, membership, voter, rules, longLease } = this.#deps;
    if (!rules.coversLostQuorum(voter?.active === true)) return true;
    const { voters } = membership.config;
    const staying = voters.filter(
      ({ host }) =>
        host !== self && (holds.restartOf(host) ?? holds.inForce({ kind: "power-off", name: host })) === undefined,
    );
    const serving = staying.filter((other) => rules.shutdown.reliesOnVoter(longLease.withholdsLeases(other.voter)));
    return serving.filter(responds).length >= majority(voters.length);
  }

  #areAllCovered({ powersOff }: Stop, now: Now): boolean {
    return this.#dependents(powersOff, now).every((host) => this.#deps.voter?.state.long.remainingMs(host, now) !== 0);
  }

  /** The other hosts that renew their leases at this voter. At a power-off, those whose guests are off do not count. */
  #dependents(powersOff: boolean, now: Now): HostId[] {
    const { self, voter, membership, gossip } = this.#deps;
    const sinceMs = now.bootMs - membership.config.profile.fenceMs;
    const isDone = (host: HostId) => powersOff && gossip.store.reportOf(host)?.shutdown === "done";
    return [...(voter?.state.lastRenewalAt ?? [])].flatMap(([host, lastSeen]) =>
      host === self || lastSeen.bootMs < sinceMs || isDone(host) ? [] : host,
    );
  }

  /**
   * Gives up this host's long lease once a majority replies. Ends the announcement, and with it the long leases of the
   * other hosts, once they all renew at this voter again.
   */
  #return(now: Now): void {
    const { self, rules, holder, holds, longLease, voter } = this.#deps;
    if (!rules.returnsGrace(longLease.isSettled || holder.isGrantedByCurrent(now))) return;
    longLease.ownUntilMs = 0;
    const announced = holds.restartOf(self);
    const isAwaited = (host: HostId) =>
      voter?.state.lastRenewalAt.has(host) === false && holds.restartOf(host) === undefined;
    if (announced?.owner !== undefined && voter?.state.long.holders(now).some(isAwaited) === true) return;
    this.#isReturning = false;
    if (announced !== undefined) holds.order(announced.about, { serial: 0, remainingMs: 0 }, now);
  }
}
