/**
 * The right of this host to run anything at all: one lease, renewed every R, whatever the number of guests.
 *
 * The only subtle thing is from when it counts. A voter counts D_A from when it heard us, we count T_fence from *before*
 * we spoke; so ours ends first however long messages took. An answer is worth something only for the request it
 * answers, in this life, and only while the lease it grants has not run out (protocol, step 3).
 */
import type { ExtendedLease, OwnLease } from "../lease-extender/types.ts";
import type { Membership } from "../membership.ts";
import type { Renew, RenewReply } from "../messages.ts";
import type { Outbox } from "../outbox.ts";
import { majority } from "../quorum.ts";
import type { Identity } from "../records.ts";
import type { Rules } from "../rules.ts";
import { after, type Deadline, earlier, holderElapsedMs, holderRemainingMs, later, type Now } from "../time.ts";
import type { HostId, VoterId } from "../types.ts";
import { OverdueHosts } from "./overdue-hosts.ts";

/**
 * A lease that came back twice within this time is not trusted before it is renewed once. Milliseconds.
 * @default 30 s: an overload that takes a lease takes the next one within some seconds
 */
const shakyMs = 30_000;

interface Attempt {
  readonly sentAt: Now;
  readonly fenceMs: number;
  readonly acks: VoterId[];
}

/** What the holder needs of its host. */
export interface HolderDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
}

/** What an answer to a renewal brought. */
export interface RenewNews {
  /** A lease that was too short to claim under is long enough now, or this voter has turned against the incarnation. */
  readonly changed: boolean;
  /** Hosts of which the voter says something else than before. */
  readonly late: ReadonlySet<HostId>;
}

/** One host's lease and incarnation. */
export class Holder {
  readonly #deps: HolderDependencies;
  readonly #host: HostId;
  readonly late = new OverdueHosts();
  readonly #heard = new Map<VoterId, Now>();
  #identity: Identity;
  #attempts = new Map<number, Attempt>();
  #lastAttempt = 0;
  #validUntil: Deadline | undefined;
  /** The same without the keeper's extensions. */
  #renewedUntil: Deadline | undefined;
  #heldUntil: Deadline | undefined;
  #ordered: Pick<OwnLease, "cfg" | "validUntil"> | undefined;
  #fencedBy: VoterId[] = [];
  #fencedInc = 0;
  #corneredSince: Now | undefined;
  #cornered = false;
  #nextRenewMs = 0;
  #paused = false;
  /** Number of the configuration whose voters granted the last renewal; undefined before the first one of this life. */
  #grantedBy: number | undefined;
  /** Since when the lease is held without a gap; boot-time. */
  #heldSinceMs = 0;
  /** When the lease came back after it had run out, and until when it held then; boot-time. */
  #regained: readonly { readonly atMs: number; readonly untilMs: number }[] = [];

  constructor(
    deps: HolderDependencies,
    init: { readonly host: HostId; readonly identity: Identity; readonly validUntil: Deadline | undefined },
  ) {
    this.#deps = deps;
    this.#host = init.host;
    this.#identity = init.identity;
    this.#validUntil = init.validUntil;
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** End of the lease; absent before the first one of this boot. */
  get validUntil(): Deadline | undefined {
    return (this.#heldUntil?.bootMs ?? 0) > (this.#validUntil?.bootMs ?? 0) ? this.#heldUntil : this.#validUntil;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** A majority has granted a long lease. */
  hold(until: Deadline): void {
    this.#heldUntil = until;
  }

  /** The long lease ends then at the latest. */
  cutHold(until: Deadline): void {
    if (this.#heldUntil !== undefined) this.#heldUntil = earlier(this.#heldUntil, until);
  }

  /** The keeper extends only a running lease, so there was no gap, however late this report is. */
  onExtended({ inc, deadline }: ExtendedLease): void {
    if (inc === this.#identity.inc && this.#validUntil !== undefined)
      this.#validUntil = later(this.#validUntil, deadline);
  }

  /** Tells the keeper of each change of the lease, which also shows that this agent is not stuck. */
  orderKeeper(bootId: string): void {
    const { number: cfg, voters, profile } = this.#deps.membership.config;
    const validUntil = this.#paused || this.isFenced ? undefined : this.#validUntil;
    if (validUntil === this.#ordered?.validUntil && cfg === (this.#ordered?.cfg ?? cfg)) return;
    const lease = validUntil && { ...this.#identity, bootId, cfg, voters, profile, validUntil };
    this.#ordered = lease;
    this.#deps.outbox.order({ kind: "own", lease });
  }

  /** A lease is held and neither clock has reached its end. */
  isLeased(now: Now): boolean {
    const { validUntil } = this;
    return validUntil !== undefined && !this.#deps.rules.holderPassed(validUntil, now);
  }

  /** Whether the present configuration has granted a renewal in this life. */
  get wasGrantedByPresent(): boolean {
    return this.#grantedBy === this.#deps.membership.config.number;
  }

  /** Whether the present voter set has granted the lease, as opposed to the one before, whose lease runs on for a while. */
  isGrantedByPresent(now: Now): boolean {
    return this.isLeased(now) && this.wasGrantedByPresent;
  }

  /**
   * The lease was lost twice within a short time and has come back, but was not renewed since: whatever took it may take it again.
   * Never after a first loss, and over with the next renewal.
   */
  isShaky(now: Now): boolean {
    const [last, before] = this.#regained;
    if (last === undefined || before === undefined || this.#validUntil === undefined) return false;
    return now.bootMs - before.atMs < shakyMs && this.#validUntil.bootMs <= last.untilMs;
  }

  /** The lease is held, and has been for as long as one lasts: what a host that starts is busy with is over. */
  isSteady(now: Now): boolean {
    return this.isLeased(now) && now.bootMs - this.#heldSinceMs >= this.#deps.membership.config.profile.fenceMs;
  }

  /** A renewal was not granted by the time of the next one: the voters, or this host, have too much to do. */
  isStrained(now: Now): boolean {
    const { fenceMs, renewMs } = this.#deps.membership.config.profile;
    const until = later(this.#renewedUntil ?? this.#validUntil ?? now, this.#heldUntil ?? now);
    return this.isLeased(now) && holderRemainingMs(until, now) < fenceMs - 2 * renewMs;
  }

  /** What is left of the lease, 0 when none. Milliseconds. */
  remainingMs(now: Now): number {
    return this.isLeased(now) ? Math.max(0, holderRemainingMs(this.validUntil ?? now, now)) : 0;
  }

  /**
   * A majority has fenced this incarnation or granted it to another machine, or the voters are divided about it for too long:
   * everything off, then {@link reincarnate}.
   */
  get isFenced(): boolean {
    return this.#cornered || this.#deps.rules.isQuorum(this.#deps.membership.voterIds, this.#fencedBy);
  }

  /** Voters of the present set that answered within T_fence. */
  votersHeard(now: Now): number {
    const { membership } = this.#deps;
    const recent = (heard: Now | undefined) =>
      heard !== undefined && now.bootMs - heard.bootMs < membership.config.profile.fenceMs;
    return membership.voterIds.filter((voter) => recent(this.#heard.get(voter))).length;
  }

  /** Boot-time moment of the next renewal. */
  get nextRenewMs(): number {
    return this.#paused ? Number.POSITIVE_INFINITY : this.#nextRenewMs;
  }

  /** Renewing waits while old guests are not confirmed off: a new boot must not be granted anything before (protocol, step 9). */
  pause(paused: boolean): void {
    this.#paused = paused;
  }

  /** Renews when it is time, or would be within `aheadMs`: an early renewal is worth as much as any (protocol, step 3). */
  tick(now: Now, aheadMs = 0): void {
    this.#watchCorner(now);
    if (this.#paused || now.bootMs + aheadMs < this.#nextRenewMs) return;
    this.#renew(now);
  }

  /**
   * Fenced by a minority that never became more, and now too few of the others are left: those that answer do not grant, and
   * those that grant do not fence. Its guests could run nowhere again; so it gives the incarnation up. Voters that were lost
   * for a moment have D_A to come back, for this costs the memory of its suspended guests.
   */
  #watchCorner(now: Now): void {
    const { rules, membership, outbox } = this.#deps;
    const divided =
      this.#fencedBy.length > 0 &&
      !this.isLeased(now) &&
      this.votersHeard(now) >= majority(membership.config.voters.length);
    if (!divided) {
      this.#corneredSince = undefined;
      return;
    }
    this.#corneredSince ??= now;
    if (this.#cornered || holderElapsedMs(this.#corneredSince, now) < rules.grantMs(membership.config.profile)) return;
    this.#cornered = true;
    outbox.note({
      level: "warning",
      code: "INCARNATION_GIVEN_UP",
      host: this.#host,
      text: `${this.#fencedBy.join(", ")} fenced incarnation ${this.#identity.inc} of this host, and too few other voters are reachable`,
    });
  }

  /** Renews now: after a new configuration, a new incarnation, or a heal. */
  renewSoon(): void {
    this.#nextRenewMs = 0;
  }

  /** A link to a voter is back: a renewal that was lost with it is repeated now. While the last one stands granted, nothing is sent. */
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
    // New voters may not be active yet, and a longer profile's renewal period can outlast the lease of the one before.
    const isChanging = this.#grantedBy !== undefined && !this.wasGrantedByPresent && this.isLeased(now);
    const periodMs = isChanging ? Math.min(renewMs, Math.max(50, this.remainingMs(now) / 4)) : renewMs;
    this.#nextRenewMs = now.bootMs + periodMs;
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

  /** One voter's answer. */
  onRenewReply(reply: RenewReply, now: Now): RenewNews {
    this.#heard.set(reply.voter, now);
    const late = this.late.learn(reply.voter, reply.late, now);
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
   * Step 3 of the protocol: a majority for one attempt, in time, makes the lease T_fence long from before the sending. True when there was
   * too little of a lease to claim under before.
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
    if (!this.isLeased(now)) this.#heldSinceMs = now.bootMs;
    if (this.#validUntil !== undefined && !this.isLeased(now))
      this.#regained = [{ atMs: now.bootMs, untilMs: until.bootMs }, ...this.#regained.slice(0, 1)];
    const wasEnough = rules.leaseSuffices(this.remainingMs(now), membership.config);
    this.#validUntil = until;
    return !wasEnough;
  }

  /**
   * Another machine was granted this very incarnation. Which of the two is the copy cannot be told from here, and need not
   * be: the one that is refused takes everything down and asks as a new incarnation, which waits while the other lives. A
   * host whose disk was wiped comes back the same way.
   */
  #onClone(voter: VoterId): void {
    this.#deps.outbox.note({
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
    this.#deps.outbox.note({
      level: this.isFenced ? "warning" : "info",
      code: this.isFenced ? "FENCED" : "FENCED_BY_ONE",
      host: this.#host,
      text: this.isFenced
        ? `a quorum has fenced incarnation ${this.#identity.inc} of this host`
        : `voter ${voter} has fenced incarnation ${this.#identity.inc} of this host`,
    });
  }

  /** A new incarnation: durable before it is used, with a nonce of its own. Only after everything is confirmed off. */
  reincarnate(init: { readonly nonce: string; readonly bootId: string }): Identity {
    const inc = Math.max(this.#identity.inc, this.#fencedInc) + 1;
    this.#identity = { ...this.#identity, inc, nonce: init.nonce, bootId: init.bootId };
    this.#deps.outbox.persist({ kind: "identity", value: this.#identity });
    this.#validUntil = undefined;
    this.#renewedUntil = undefined;
    this.#heldUntil = undefined;
    this.#attempts = new Map();
    this.#forgetFences();
    this.#nextRenewMs = 0;
    this.#deps.outbox.note({
      level: "info",
      code: "REINCARNATED",
      host: this.#host,
      text: `incarnation ${inc} started`,
    });
    return this.#identity;
  }

  /** Another voter set: attempts and fences of the old one do not count for the new one. The lease stays valid. */
  onConfigChange(): void {
    this.#attempts = new Map();
    this.#forgetFences();
    this.late.forget();
    this.renewSoon();
  }

  #forgetFences(): void {
    this.#fencedBy = [];
    this.#corneredSince = undefined;
    this.#cornered = false;
  }
}
