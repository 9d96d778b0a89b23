/**
 * This host's lease, which it needs to run any guest. One lease covers all guests and is renewed every R.
 *
 * A voter counts D_A from when it received the request, and the host counts T_fence from *before* it sent it. So the
 * lease ends at the host first, however long messages take. A reply counts only for the request that it answers, in
 * this agent run, and only while the lease that it grants has not expired (protocol, step 3).
 */
import type { ExtendedLease, OwnLease } from "../base/extender-types.ts";
import type { LeaseTerm } from "../base/job-types.ts";
import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import { majority } from "../base/quorum.ts";
import { after, type Deadline, earlier, holderElapsedMs, holderRemainingMs, later, type Now } from "../base/time.ts";
import type { HostId, VoterId } from "../base/types.ts";
import type { Renew, RenewReply } from "../formats/messages.ts";
import type { Identity } from "../formats/records.ts";
import type { Rules } from "../rules/rules.ts";
import { LeaseLapses } from "./lease-lapses.ts";
import { OutageGrace } from "./outage-grace.ts";
import { OverdueHosts } from "./overdue-hosts.ts";

/**
 * A lease that was regained twice within this time counts as unstable until it is renewed once more.
 * @default 30 s: an overload that costs one lease costs the next within seconds
 */
const unstableWindowMs = 30_000;

/**
 * The first renewal under a new configuration reaches some voters just before their activation, so it is repeated after
 * this time. A voter that has not granted the lease would not extend it either.
 */
const activationSkewMs = 100;

interface Attempt {
  readonly sentAt: Now;
  readonly fenceMs: number;
  readonly acks: VoterId[];
}

export interface HolderDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
}

export interface RenewResult {
  /** The lease has become long enough to claim under, or this voter has started to refuse the incarnation. */
  readonly changed: boolean;
  /** The hosts whose entry in the voter's list of late hosts has changed. */
  readonly late: ReadonlySet<HostId>;
}

export class Holder {
  readonly #deps: HolderDependencies;
  readonly #host: HostId;
  readonly late = new OverdueHosts();
  readonly lapses: LeaseLapses;
  readonly outageGrace: OutageGrace;
  readonly #lastReplyAt = new Map<VoterId, Now>();
  #identity: Identity;
  #attempts = new Map<number, Attempt>();
  #lastAttempt = 0;
  #validUntil: Deadline | undefined;
  /** The end of the lease without the lease extender's extensions. */
  #renewedUntil: Deadline | undefined;
  #extendedUntil: Deadline | undefined;
  #heldUntil: Deadline | undefined;
  #sentToExtender: Pick<OwnLease, "cfg" | "validUntil"> | undefined;
  #fencedBy: VoterId[] = [];
  #fencedInc = 0;
  #splitSince: Now | undefined;
  #hasGivenUp = false;
  #nextRenewMs = 0;
  #isNewConfig = false;
  #paused = false;
  /** The number of the configuration that granted the last renewal; undefined before this agent run's first. */
  #grantedBy: number | undefined;
  /** Since when (boot time) the lease has been held without a gap. */
  #heldSinceMs = 0;
  /** Counts how often this agent run has gained a lease while it had none. */
  #terms = 0;
  /** The last two times (boot time) at which an expired lease was regained, each with its end at that time. */
  #regained: readonly { readonly atMs: number; readonly untilMs: number }[] = [];

  constructor(
    deps: HolderDependencies,
    init: { readonly host: HostId; readonly identity: Identity; readonly validUntil: Deadline | undefined },
  ) {
    this.#deps = deps;
    this.lapses = new LeaseLapses(deps.rules);
    this.outageGrace = new OutageGrace(deps);
    this.#host = init.host;
    this.#identity = init.identity;
    this.#validUntil = init.validUntil;
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** The end of the lease; undefined before the first lease of this boot. */
  get validUntil(): Deadline | undefined {
    return (this.#heldUntil?.bootMs ?? 0) > (this.#validUntil?.bootMs ?? 0) ? this.#heldUntil : this.#validUntil;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  hold(until: Deadline, now: Now): void {
    if (!this.isLeased(now)) this.#terms += 1;
    this.#heldUntil = until;
  }

  cutHold(until: Deadline): void {
    if (this.#heldUntil !== undefined) this.#heldUntil = earlier(this.#heldUntil, until);
  }

  /** The lease extender extends only a valid lease, so there was no gap, however late this report arrives. */
  onExtended({ inc, deadline }: ExtendedLease): void {
    if (inc !== this.#identity.inc || this.#validUntil === undefined) return;
    this.#validUntil = later(this.#validUntil, deadline);
    this.#extendedUntil = deadline;
  }

  /** Passes each change of the lease to the lease extender, which also proves that this agent is not stuck. */
  updateExtender(bootId: string): void {
    const { number: cfg, voters, profile } = this.#deps.membership.config;
    const validUntil = this.#paused || this.isFenced ? undefined : this.#validUntil;
    if (validUntil === this.#sentToExtender?.validUntil && cfg === (this.#sentToExtender?.cfg ?? cfg)) return;
    const lease = validUntil && { ...this.#identity, bootId, cfg, voters, profile, validUntil };
    this.#sentToExtender = lease;
    this.#deps.outbox.commandExtender({ kind: "own", lease });
  }

  isLeased(now: Now): boolean {
    const { validUntil } = this;
    return validUntil !== undefined && !this.#deps.rules.holderPassed(validUntil, now);
  }

  term(now: Now): LeaseTerm | undefined {
    if (!this.isLeased(now) || this.isFenced) return undefined;
    const { inc, life } = this.#identity;
    return { run: { inc, life }, number: this.#terms };
  }

  get wasGrantedByCurrent(): boolean {
    return this.#grantedBy === this.#deps.membership.config.number;
  }

  /** Whether the lease is valid and comes from the current voter set, and not from the previous one. */
  isGrantedByCurrent(now: Now): boolean {
    return this.isLeased(now) && this.wasGrantedByCurrent;
  }

  /** The lease was regained twice within a short time and has not been renewed since, so it may be lost again. */
  isUnstable(now: Now): boolean {
    const [last, before] = this.#regained;
    if (last === undefined || before === undefined || this.#validUntil === undefined) return false;
    return now.bootMs - before.atMs < unstableWindowMs && this.#validUntil.bootMs <= last.untilMs;
  }

  /** Whether a gap in the lease ended less than T_fence ago, so that the other hosts' adverts may still be outdated. */
  hasJustRegained(now: Now): boolean {
    const [last] = this.#regained;
    return last !== undefined && now.bootMs - last.atMs < this.#deps.membership.config.profile.fenceMs;
  }

  /** Whether the lease has been held for T_fence without a gap, which suggests that any start-up load is over. */
  isSteady(now: Now): boolean {
    return this.isLeased(now) && now.bootMs - this.#heldSinceMs >= this.#deps.membership.config.profile.fenceMs;
  }

  /** A renewal was not granted before the next was due, which suggests that the voters or this host are overloaded. */
  isStrained(now: Now): boolean {
    const { fenceMs, renewMs } = this.#deps.membership.config.profile;
    const until = later(this.#renewedUntil ?? this.#validUntil ?? now, this.#heldUntil ?? now);
    return this.isLeased(now) && holderRemainingMs(until, now) < fenceMs - 2 * renewMs;
  }

  /** Whether only the lease extender has reached a majority for two renewal periods. */
  dependsOnExtensions(now: Now): boolean {
    const { fenceMs, renewMs } = this.#deps.membership.config.profile;
    if (this.#extendedUntil === undefined || this.#deps.rules.holderPassed(this.#extendedUntil, now)) return false;
    return this.#renewedUntil === undefined || holderRemainingMs(this.#renewedUntil, now) < fenceMs - 2 * renewMs;
  }

  /** The remaining lease time; 0 without a lease. */
  remainingMs(now: Now): number {
    return this.isLeased(now) ? Math.max(0, holderRemainingMs(this.validUntil ?? now, now)) : 0;
  }

  /**
   * Whether a majority has fenced this incarnation or granted it to another machine, or the voters have been split on
   * it for too long. All guests must then be stopped before {@link reincarnate}.
   */
  get isFenced(): boolean {
    return this.#hasGivenUp || this.#deps.rules.isQuorum(this.#deps.membership.voterIds, this.#fencedBy);
  }

  /** Counts the voters of the current set that replied within T_fence. */
  reachableVoters(now: Now): number {
    return this.#deps.membership.voterIds.filter((voter) => this.reaches(voter, now)).length;
  }

  reaches(voter: VoterId, now: Now): boolean {
    const replyAt = this.#lastReplyAt.get(voter);
    return replyAt !== undefined && now.bootMs - replyAt.bootMs < this.#deps.membership.config.profile.fenceMs;
  }

  /** When the next renewal is due (boot time). */
  get nextRenewMs(): number {
    return this.#paused ? Number.POSITIVE_INFINITY : this.#nextRenewMs;
  }

  /** A new boot must not get a lease until its old guests are confirmed off (protocol, step 9). */
  pause(paused: boolean): void {
    this.#paused = paused;
  }

  /** Renews up to `aheadMs` early. An early renewal is as valid as any other (protocol, step 3). */
  tick(now: Now, aheadMs = 0): void {
    this.#checkSplitVoters(now);
    if (this.#paused || now.bootMs + aheadMs < this.#nextRenewMs) return;
    this.#renew(now);
  }

  /**
   * Gives up the incarnation if a minority has fenced it and too few other voters are reachable. No majority would then
   * grant a lease or complete the fence, so its guests could never run again. Unreachable voters get D_A to return,
   * because giving up loses the memory of the suspended guests.
   */
  #checkSplitVoters(now: Now): void {
    const { rules, membership, outbox } = this.#deps;
    const isSplit =
      this.#fencedBy.length > 0 &&
      !this.isLeased(now) &&
      this.reachableVoters(now) >= majority(membership.config.voters.length);
    if (!isSplit) {
      this.#splitSince = undefined;
      return;
    }
    this.#splitSince ??= now;
    if (this.#hasGivenUp || holderElapsedMs(this.#splitSince, now) < rules.grantMs(membership.config.profile)) return;
    this.#hasGivenUp = true;
    outbox.log({
      level: "warning",
      code: "INCARNATION_GIVEN_UP",
      host: this.#host,
      text: `${this.#fencedBy.join(", ")} fenced incarnation ${this.#identity.inc} of this host, and too few other voters are reachable`,
    });
  }

  renewSoon(): void {
    this.#nextRenewMs = 0;
  }

  /** Repeats a renewal that may have been lost with the link to a voter, unless the last one was granted. */
  onConnected(host: HostId, now: Now): void {
    const { voters, profile } = this.#deps.membership.config;
    const isGranted =
      this.#validUntil !== undefined && holderRemainingMs(this.#validUntil, now) > profile.fenceMs - profile.renewMs;
    if (!isGranted && voters.some((voter) => voter.host === host)) this.renewSoon();
  }

  #renew(now: Now): void {
    const { outbox, membership } = this.#deps;
    const { renewMs, fenceMs } = membership.config.profile;
    this.#lastAttempt += 1;
    // Renew early during a change: new voters may not be active yet, and a longer profile's renewal interval can exceed
    // the previous profile's lease.
    const isChanging = this.#grantedBy !== undefined && !this.wasGrantedByCurrent && this.isLeased(now);
    const periodMs = isChanging ? Math.min(renewMs, Math.max(50, this.remainingMs(now) / 4)) : renewMs;
    this.#nextRenewMs = now.bootMs + (this.#isNewConfig ? Math.min(periodMs, activationSkewMs) : periodMs);
    this.#isNewConfig = false;
    for (const [number, attempt] of this.#attempts)
      if (now.bootMs - attempt.sentAt.bootMs > attempt.fenceMs) this.#attempts.delete(number);
    this.#attempts.set(this.#lastAttempt, { sentAt: now, fenceMs, acks: [] });
    const request: Renew = {
      kind: "renew",
      fleet: membership.fleet,
      cfg: membership.config.number,
      life: this.#identity.life,
      inc: this.#identity.inc,
      nonce: this.#identity.nonce,
      attempt: this.#lastAttempt,
    };
    for (const { host } of membership.config.voters) outbox.send(host, request);
  }

  onRenewReply(reply: RenewReply, now: Now): RenewResult {
    this.#lastReplyAt.set(reply.voter, now);
    const late = this.late.learn(reply.voter, reply.late, now);
    const sentAt = this.#attempts.get(reply.attempt)?.sentAt;
    if (sentAt !== undefined) this.lapses.learn(reply, sentAt, this.#deps.membership.config, now);
    const before = this.#fencedBy.length;
    let changed = false;
    if (reply.inc !== this.#identity.inc) return { changed, late };
    const { verdict } = reply;
    switch (verdict.kind) {
      case "ack":
        changed = this.#onAck(reply, now);
        break;
      case "fenced":
        this.#onFenced(reply.voter, verdict.fenced);
        changed = this.#fencedBy.length > before;
        break;
      case "clone":
        this.#onClone(reply.voter);
        changed = this.#fencedBy.length > before;
        break;
      case "wait":
        this.#nextRenewMs = Math.min(this.#nextRenewMs, now.bootMs + Math.max(20, verdict.remainingMs));
        break;
    }
    return { changed, late };
  }

  /**
   * A timely majority for one attempt extends the lease to T_fence from before the request was sent (protocol, step 3).
   * Returns true if the lease was previously too short to claim under.
   */
  #onAck(reply: RenewReply, now: Now): boolean {
    const { rules, membership } = this.#deps;
    const attempt = this.#attempts.get(reply.attempt);
    if (attempt === undefined) return false;
    attempt.acks.push(reply.voter);
    if (!rules.isQuorum(membership.voterIds, attempt.acks)) return false;
    const until = after(rules.leaseStart(attempt.sentAt, now), attempt.fenceMs);
    if (!rules.ackInTime(until, now)) return false;
    this.#renewedUntil = later(until, this.#renewedUntil ?? until);
    this.#grantedBy = reply.cfg;
    if (this.#validUntil !== undefined && holderRemainingMs(this.#validUntil, until) >= 0) return false;
    if (!this.isLeased(now)) {
      this.#heldSinceMs = now.bootMs;
      this.#terms += 1;
    }
    if (this.#validUntil !== undefined && !this.isLeased(now)) {
      this.#regained = [{ atMs: now.bootMs, untilMs: until.bootMs }, ...this.#regained.slice(0, 1)];
      const grantedMs = this.#validUntil.bootMs - attempt.fenceMs;
      this.outageGrace.onLeaseRegained(grantedMs, membership.config.profile.renewMs, now);
    }
    const wasEnough = rules.leaseSuffices(this.remainingMs(now), membership.config);
    this.#validUntil = until;
    return !wasEnough;
  }

  /**
   * Handles a voter that granted this incarnation to another machine. It does not matter which machine is the clone:
   * the refused one stops all its guests and starts a new incarnation, which must wait while the other is alive. A host
   * whose disk was wiped rejoins the same way.
   */
  #onClone(voter: VoterId): void {
    this.#deps.outbox.log({
      level: "alarm",
      code: "IDENTITY_CLONED",
      host: this.#host,
      text: `voter ${voter} has registered incarnation ${this.#identity.inc} of another machine`,
    });
    if (!this.#fencedBy.includes(voter)) this.#fencedBy.push(voter);
  }

  #onFenced(voter: VoterId, fenced: number): void {
    this.#fencedInc = Math.max(this.#fencedInc, fenced);
    if (this.#fencedBy.includes(voter)) return;
    this.#fencedBy.push(voter);
    this.#deps.outbox.log({
      level: this.isFenced ? "warning" : "info",
      code: this.isFenced ? "FENCED" : "FENCED_BY_ONE",
      host: this.#host,
      text: this.isFenced
        ? `a quorum has fenced incarnation ${this.#identity.inc} of this host`
        : `voter ${voter} has fenced incarnation ${this.#identity.inc} of this host`,
    });
  }

  /** The new incarnation has its own nonce and is persisted before use. Call only once all guests are confirmed off. */
  reincarnate(init: { readonly nonce: string; readonly bootId: string; readonly keepsNumber?: boolean }): Identity {
    const inc = init.keepsNumber === true ? this.#identity.inc : Math.max(this.#identity.inc, this.#fencedInc) + 1;
    this.#identity = { ...this.#identity, inc, nonce: init.nonce, bootId: init.bootId };
    this.#deps.outbox.persist({ kind: "identity", value: this.#identity });
    this.#validUntil = undefined;
    this.#renewedUntil = undefined;
    this.#extendedUntil = undefined;
    this.#heldUntil = undefined;
    this.#attempts = new Map();
    this.#forgetFences();
    this.#nextRenewMs = 0;
    this.#deps.outbox.log({
      level: "info",
      code: "REINCARNATED",
      host: this.#host,
      text: `incarnation ${inc} started`,
    });
    return this.#identity;
  }

  /** Drops the attempts and fences of the old voter set, which do not count in the new one. The lease stays valid. */
  onConfigChange(): void {
    this.#attempts = new Map();
    this.#forgetFences();
    this.late.forget();
    this.lapses.onConfigChange();
    this.#isNewConfig = true;
    this.renewSoon();
  }

  #forgetFences(): void {
    this.#fencedBy = [];
    this.#splitSince = undefined;
    this.#hasGivenUp = false;
  }
}
