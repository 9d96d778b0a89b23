/**
 * The host's side of a hold: one lease for all of its time, counted from before it was asked for like any other (protocol, step 15).
 *
 * Each request replaces the one before at the voters. So a host cuts its own lease, and with it the dead-man's deadline, before it asks for less,
 * and from then on no answer to an earlier request counts.
 */
import type { Holder } from "../holder/holder.ts";
import type { Membership } from "../membership.ts";
import type { Outbox } from "../outbox.ts";
import type { Rules } from "../rules.ts";
import { after, type Deadline, type Now } from "../time.ts";
import type { HostId, VoterId } from "../types.ts";
import type { Hold, HoldReply } from "./hold-messages.ts";
import type { HoldOrders } from "./hold-orders.ts";

/** Requests whose answers are still waited for. */
const attemptsMax = 8;
/** Voters that have not answered when a majority has are asked only this often: they may be gone, or of a release without holds. */
const stragglerMs = 30_000;

/** What it needs of its host. */
export interface LongLeaseDependencies {
  readonly self: HostId;
  readonly hypervisor: boolean;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
}

/** Keeps the voters told of the orders, and this host's lease as long as they say. */
export class LongLease {
  readonly #deps: LongLeaseDependencies;
  readonly #attempts = new Map<number, { readonly until: Deadline | undefined; readonly acks: VoterId[] }>();
  /** Voters that have granted what is wanted now. */
  readonly #agreed = new Set<VoterId>();
  #wanted = "";
  #lastAttempt = 0;
  #isGranted = false;
  #isGivenBack = false;
  /** Until when (boot-time) this host wants a long lease for its own restart, whatever the orders say. */
  ownUntilMs = 0;
  /** Boot-time moment of the next request. */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: LongLeaseDependencies) {
    this.#deps = deps;
  }

  /** A majority has the orders that this host has, and has granted the lease that they call for. */
  get isSettled(): boolean {
    return this.#isGranted || this.#deps.holds.isEmpty;
  }

  /** The voter has the present orders, and has granted the lease that they call for. */
  hasAgreed(voter: VoterId): boolean {
    return this.#agreed.has(voter);
  }

  /** This host is about to be switched off: its next incarnation shall not have to wait for the end of the hold. */
  giveBack(): void {
    this.#isGivenBack = true;
  }

  /** True when something changed that guests are judged by. */
  tick(now: Now): boolean {
    const { self, hypervisor, holds, holder, membership, rules } = this.#deps;
    if (holds.isEmpty) return false;
    holds.tick(now);
    const wanted = `${holds.version}/${holder.identity.inc}/${membership.config.number}/${this.#isGivenBack}/${this.ownUntilMs}`;
    const isNew = wanted !== this.#wanted;
    if (isNew) {
      this.#wanted = wanted;
      this.#attempts.clear();
      this.#agreed.clear();
      this.#isGranted = false;
      this.nextMs = now.bootMs;
    }
    if (now.bootMs < this.nextMs) return isNew;
    this.nextMs = now.bootMs + (this.#isGranted ? stragglerMs : membership.config.profile.renewMs);
    // The incarnation of an earlier boot is not this one's to speak for: the disk may be a copy, and the original alive.
    if (hypervisor && holder.isPaused) return isNew;
    const untilMs = Math.max(holds.hostUntilMs(self), holds.quorumGapUntilMs(self), this.ownUntilMs);
    const leaseMs = hypervisor && !this.#isGivenBack ? Math.max(0, untilMs - now.bootMs) : 0;
    if (rules.cutsBeforeAsking()) holder.cutHold(after(now, Math.max(leaseMs, membership.config.profile.fenceMs)));
    this.#ask(leaseMs, now);
    return isNew;
  }

  #ask(leaseMs: number, now: Now): void {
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
      ...holds.stops.field(now),
    };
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
    this.#agreed.add(reply.voter);
    if (!this.#isGranted && rules.isHoldGranted(membership.voterIds, attempt.acks)) {
      this.#isGranted = true;
      if (attempt.until !== undefined) holder.hold(attempt.until);
    }
    if (this.#isGranted && this.#agreed.size === membership.config.voters.length)
      this.nextMs = Number.POSITIVE_INFINITY;
  }
}
