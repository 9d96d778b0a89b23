/**
 * The host's side of a hold: one lease for its whole duration, counted like any other from before it was requested
 * (protocol, step 15).
 *
 * Each request replaces the previous one at the voters. So before a host asks for less, it shortens its own lease and
 * with it the dead-man's deadline, and from then on ignores replies to earlier requests.
 */

import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import { after, type Deadline, type Now } from "../base/time.ts";
import type { HostId, VoterId } from "../base/types.ts";
import type { Hold, HoldReply } from "../formats/hold-messages.ts";
import type { Holder } from "../holder/holder.ts";
import type { Rules } from "../rules/rules.ts";
import type { HoldOrders } from "./hold-orders.ts";
import type { LeaseReturn } from "./lease-return.ts";

/** Limit on the requests whose replies are still accepted. */
const attemptsMax = 8;
/**
 * Retry interval for the other voters once a majority has replied. They may be down, or run a release without holds.
 */
const stragglerMs = 30_000;

export interface LongLeaseDependencies {
  readonly self: HostId;
  readonly hypervisor: boolean;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
  readonly leaseReturn: LeaseReturn;
}

export class LongLease {
  readonly #deps: LongLeaseDependencies;
  readonly #attempts = new Map<number, { readonly until: Deadline | undefined; readonly acks: VoterId[] }>();
  /** The voters that have granted the current request. */
  readonly #agreed = new Map<VoterId, { readonly withholdsLeases: boolean }>();
  #wanted: readonly (number | boolean)[] = [];
  #stopsVersion = 0;
  #lastAttempt = 0;
  #isGranted = false;
  #isGivenBack = false;
  #wasLeased = false;
  /** Until when (boot time) this host needs a long lease for its own restart, regardless of the orders. */
  ownUntilMs = 0;
  /** When the next request is due (boot time). */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: LongLeaseDependencies) {
    this.#deps = deps;
  }

  /** Whether a majority has this host's orders, and has granted the lease that they require. */
  get isSettled(): boolean {
    return this.#isGranted || this.#deps.holds.isEmpty;
  }

  /** Whether the voter has the current orders, and has granted the lease that they require. */
  hasAgreed(voter: VoterId): boolean {
    return this.#agreed.has(voter);
  }

  withholdsLeases(voter: VoterId): boolean {
    return this.#agreed.get(voter)?.withholdsLeases === true;
  }

  /** Gives up the long lease before a power-off, so that the next incarnation need not wait for the hold to end. */
  giveBack(): void {
    this.#isGivenBack = true;
  }

  /** Returns true if something changed that requires all guests to be evaluated again, which no stop order does. */
  tick(now: Now): boolean {
    const { self, hypervisor, holds, holder, membership, rules } = this.#deps;
    if (holds.isEmpty) return false;
    holds.tick(now);
    const holdsVersion = holds.version - holds.stops.version;
    const wanted = [holdsVersion, holder.identity.inc, membership.config.number, this.#isGivenBack, this.ownUntilMs];
    const isNew = wanted.some((part, index) => part !== this.#wanted[index]);
    if (isNew || holds.stops.version !== this.#stopsVersion) {
      this.#wanted = wanted;
      this.#stopsVersion = holds.stops.version;
      this.#attempts.clear();
      this.#agreed.clear();
      this.#isGranted = false;
      this.nextMs = now.bootMs;
    }
    const isLeased = holder.isLeased(now);
    if (isLeased && !this.#wasLeased && rules.shutdown.asksWithFirstLease(!this.#isGranted)) this.nextMs = now.bootMs;
    this.#wasLeased = isLeased;
    if (now.bootMs < this.nextMs) return isNew;
    this.nextMs = now.bootMs + (this.#isGranted ? stragglerMs : membership.config.profile.renewMs);
    // Send no request for an earlier boot's incarnation: this disk may be a copy, and the original may be alive.
    if (hypervisor && holder.isPaused) return isNew;
    const untilMs = Math.max(holds.hostUntilMs(self), holds.quorumGapUntilMs(self), this.ownUntilMs);
    const leaseMs = hypervisor && !this.#isGivenBack ? Math.max(0, untilMs - now.bootMs) : 0;
    if (rules.cutsBeforeAsking()) holder.cutHold(after(now, Math.max(leaseMs, membership.config.profile.fenceMs)));
    this.#request(leaseMs, now);
    return isNew;
  }

  #request(leaseMs: number, now: Now): void {
    const { holds, holder, membership, outbox } = this.#deps;
    const { inc, nonce, life } = holder.identity;
    const attempt = ++this.#lastAttempt;
    this.#attempts.delete(attempt - attemptsMax);
    this.#attempts.set(attempt, { until: leaseMs > 0 ? after(now, leaseMs) : undefined, acks: [] });
    const { fleet, config } = membership;
    const request: Hold = {
      kind: "hold",
      fleet,
      cfg: config.number,
      life,
      inc,
      nonce,
      attempt,
      leaseMs,
      orders: holds.list(now),
      ...holds.stops.forMessage(now),
    };
    this.#deps.leaseReturn.onRequest(request, this.#isGivenBack);
    for (const { voter, host } of config.voters)
      if (!this.#isGranted || !this.#agreed.has(voter)) outbox.send(host, request);
  }

  onReply(reply: HoldReply, now: Now): void {
    const { holds, holder, membership, rules } = this.#deps;
    holds.merge(reply.orders, now);
    if (reply.attempt > 0) holds.stops.onReport(reply.voter, reply.stops);
    if (reply.attempt === 0 && this.#isGranted) {
      this.#agreed.delete(reply.voter);
      this.nextMs = now.bootMs;
    }
    const attempt = this.#attempts.get(reply.attempt);
    if (attempt === undefined || !reply.granted) return;
    attempt.acks.push(reply.voter);
    this.#agreed.set(reply.voter, { withholdsLeases: reply.withholdsLeases === true });
    if (!this.#isGranted && rules.isHoldGranted(membership.voterIds, attempt.acks)) {
      this.#isGranted = true;
      if (attempt.until !== undefined) holder.hold(attempt.until, now);
    }
    if (this.#isGranted && this.#agreed.size === membership.config.voters.length)
      this.nextMs = Number.POSITIVE_INFINITY;
  }
}
