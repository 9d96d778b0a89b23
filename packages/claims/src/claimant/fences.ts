/**
 * FENCE rounds: one per host and incarnation, however many of its guests fail over. A fence that a majority has
 * acknowledged is permanent and is cached, so further guests of the same host need no round.
 */

import type { Guard } from "../base/guard.ts";
import { majority } from "../base/quorum.ts";
import { type Now, voterElapsedMs } from "../base/time.ts";
import type { HostId, Profile, VoterId } from "../base/types.ts";
import type { Fence, FenceReply } from "../formats/messages.ts";
import type { ClaimantDependencies } from "./dependencies.ts";

interface Round {
  readonly host: HostId;
  readonly inc: number;
  readonly acks: VoterId[];
  /** The voters that report the host as alive, each with the time (boot time) from which it may be asked again. */
  readonly live: Map<VoterId, number>;
  readonly confirmedBy: string | undefined;
  sentMs: number;
  readonly askedMs: number;
}

/** When this host saw a majority acknowledge a fence, and the profile whose D_A had passed by then. */
interface SeenFence {
  readonly inc: number;
  readonly seen: Now;
  readonly profile: Profile;
}

/** How long `confirm-dead` is resent to unresponsive voters. After that, the host may have been switched on again. */
const confirmTimeoutMs = 30_000;
/** Minimum delay before a voter that reported the host as alive is asked again; its clock may be a tick behind. */
const retryMinMs = 5;

export type FenceStatus =
  | { readonly kind: "open" }
  | { readonly kind: "fenced" }
  /** Too many voters report the host as alive. The fence can be retried from `retryAtMs` (boot time). */
  | { readonly kind: "live"; readonly retryAtMs: number };

export class Fences {
  readonly #deps: ClaimantDependencies;
  readonly #rounds = new Map<string, Round>();
  readonly #fenced = new Map<HostId, SeenFence>();

  constructor(deps: ClaimantDependencies) {
    this.#deps = deps;
  }

  /** Whether this host has seen a majority fence the incarnation. */
  isFenced(host: HostId, inc: number): boolean {
    return (this.#fenced.get(host)?.inc ?? 0) >= inc;
  }

  /** Returns how long the incarnation's reset may still take, counted from its fence, or else from now. */
  resetWaitMs(host: HostId, inc: number, guard: Guard | undefined, now: Now): number {
    const { rules, membership } = this.#deps;
    const fence = this.#fenced.get(host);
    if (fence === undefined || fence.inc < inc) return rules.guard.waitMs(guard, membership.config.profile);
    return Math.max(0, rules.guard.waitMs(guard, fence.profile) - voterElapsedMs(fence.seen, now));
  }

  isAsked(host: HostId, inc: number): boolean {
    return this.#rounds.has(key(host, inc));
  }

  /** `confirmedBy` is the operator of a `confirm-dead`. */
  ask(host: HostId, inc: number, now: Now, confirmedBy?: string): void {
    if (this.isAsked(host, inc) && confirmedBy === undefined) return;
    const round: Round = { host, inc, acks: [], live: new Map(), confirmedBy, sentMs: now.bootMs, askedMs: now.bootMs };
    this.#rounds.set(key(host, inc), round);
    this.#send(round);
  }

  /** Sends FENCE to these voters only, without tracking replies. The result appears in their lists of late hosts. */
  askOnce(host: HostId, inc: number, voters: readonly VoterId[]): void {
    const { membership } = this.#deps;
    const request = this.#request(host, inc);
    for (const { voter, host: at } of membership.config.voters)
      if (voters.includes(voter)) this.#deps.outbox.send(at, request);
  }

  /** Whether a `confirm-dead` still awaits acknowledgment by a majority. */
  get isConfirming(): boolean {
    for (const round of this.#rounds.values()) if (round.confirmedBy !== undefined) return true;
    return false;
  }

  resend(now: Now, resendMs: number): void {
    for (const [name, round] of this.#rounds) {
      if (round.confirmedBy !== undefined && now.bootMs - round.askedMs >= confirmTimeoutMs) {
        this.#rounds.delete(name);
        this.#logConfirmTimeout(round);
        continue;
      }
      if (now.bootMs - round.sentMs < resendMs) continue;
      round.sentMs = now.bootMs;
      this.#send(round);
    }
  }

  /** The earliest time (boot time) at which a voter that refused may be asked again; infinity if none refused. */
  get nextAskMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { live } of this.#rounds.values()) for (const atMs of live.values()) nextMs = Math.min(nextMs, atMs);
    return nextMs;
  }

  /** Retries a voter once its stated delay is over, so a slightly early request does not cost a resend interval. */
  askAgain(now: Now): void {
    for (const round of this.#rounds.values()) {
      const ready = [...round.live].filter(([, atMs]) => atMs <= now.bootMs).map(([voter]) => voter);
      for (const voter of ready) round.live.delete(voter);
      if (ready.length > 0) this.#send(round, ready);
    }
  }

  /**
   * Abandons `confirm-dead` at the first refusal, which shows that the host is alive. A repeated FENCE would succeed as
   * soon as the host renews normally again.
   */
  #endRefused({ host, inc }: Round, retryAtMs: number): FenceStatus {
    this.#rounds.delete(key(host, inc));
    const text = `${host} is not confirmed dead: a voter has just extended its lease`;
    this.#deps.outbox.log({ level: "alarm", code: "CONFIRM_DEAD_REFUSED", host, text });
    return { kind: "live", retryAtMs };
  }

  #logConfirmTimeout({ host }: Round): void {
    const text = `no quorum: ${host} is not confirmed dead`;
    this.#deps.outbox.log({ level: "alarm", code: "CONFIRM_DEAD_UNHEARD", host, text });
  }

  #send(round: Round, only?: readonly VoterId[]): void {
    const { outbox, membership } = this.#deps;
    const request = this.#request(round.host, round.inc, round.confirmedBy);
    // Broadcast `confirm-dead`, because guests on any host may be waiting for it.
    if (round.confirmedBy !== undefined && only === undefined) outbox.send("*", request);
    for (const { voter, host } of membership.config.voters)
      if (!round.acks.includes(voter) && only?.includes(voter) !== false) outbox.send(host, request);
  }

  #request(host: HostId, inc: number, confirmedBy?: string): Fence {
    const { membership, holder } = this.#deps;
    return {
      kind: "fence",
      fleet: membership.fleet,
      cfg: membership.config.number,
      life: holder.identity.life,
      host,
      inc,
      ...(confirmedBy === undefined ? {} : { confirmedBy }),
    };
  }

  onReply(reply: FenceReply, now: Now): FenceStatus {
    const round = this.#rounds.get(key(reply.host, reply.inc));
    if (round === undefined) return { kind: "open" };
    const { rules, membership, holder } = this.#deps;
    if (reply.verdict.kind === "live") {
      const { remainingMs } = reply.verdict;
      round.live.set(reply.voter, now.bootMs + Math.max(retryMinMs, remainingMs));
      holder.late.correct(reply.voter, { host: reply.host, inc: reply.inc, remainingMs }, now);
      if (round.confirmedBy !== undefined)
        return this.#endRefused(round, now.bootMs + Math.max(retryMinMs, remainingMs));
    } else {
      round.acks.push(reply.voter);
      round.live.delete(reply.voter);
      holder.late.correct(reply.voter, { host: reply.host, inc: reply.inc, remainingMs: 0 }, now);
    }
    const voters = membership.voterIds;
    if (rules.isQuorum(voters, round.acks)) {
      this.#rounds.delete(key(reply.host, reply.inc));
      if (!this.isFenced(reply.host, reply.inc))
        this.#fenced.set(reply.host, { inc: reply.inc, seen: now, profile: membership.config.profile });
      return { kind: "fenced" };
    }
    if (round.live.size <= voters.length - majority(voters.length)) return { kind: "open" };
    this.#rounds.delete(key(reply.host, reply.inc));
    return { kind: "live", retryAtMs: Math.min(...round.live.values()) };
  }

  /** Replies of the old voter set do not count in the new one. Completed fences were copied and stay valid. */
  onConfigChange(): void {
    this.#rounds.clear();
  }
}

function key(host: HostId, inc: number): string {
  return `${host}/${inc}`;
}
