import type { HostId } from "@berth/claims";
import { GossipSequence } from "../gossip/gossip-sequence.ts";
import type { Member, MemberStatus, PeerDown, PeerUp } from "../peer-network.ts";
import { levelOf, oldestLevel } from "../transport/protocol-names.ts";
import { directRate, TokenBucket } from "../transport/token-bucket.ts";

/** The state of one member that outlives its connections. All times are read from the `AwakeClock`. */
export class PeerRecord {
  readonly sequence = new GossipSequence();
  readonly gossipBucket = new TokenBucket();
  readonly linkBucket = new TokenBucket(directRate);
  /** When the peer was probed, directly and through others; undefined while it is reachable. */
  suspectedMs: number | undefined;
  /** When other hosts were last asked to probe the peer. */
  indirectProbeMs = Number.NEGATIVE_INFINITY;
  /** When it was last decided to keep the link although no frames arrive on it. */
  keptMs = Number.NEGATIVE_INFINITY;
  /** When the kernel's delivery state was last read for this peer while it was still up. */
  kernelCheckedMs = Number.NEGATIVE_INFINITY;
  /** When the link was lost. Undefined while a link exists, and before the first link. */
  lostMs: number | undefined;
  #member: Member;
  #state: MemberStatus["state"] = "down";
  #sinceMs: number;
  #receivedMs: number | undefined;
  #features: readonly string[] = [];
  #level: number | undefined;
  readonly #reachableFrom = new Map<HostId, number>();

  constructor(member: Member, nowMs: number) {
    this.#member = member;
    this.#sinceMs = nowMs;
  }

  get member(): Member {
    return this.#member;
  }

  set member(member: Member) {
    this.#member = member;
  }

  get state(): MemberStatus["state"] {
    return this.#state;
  }

  get features(): readonly string[] {
    return this.#features;
  }

  /** The protocol level of the last hello. Undefined before the first one. */
  get level(): number | undefined {
    return this.#level;
  }

  /** The state for the agent, to which an outdated peer is of no use although its link is up. */
  get usableState(): MemberStatus["state"] {
    return this.#state === "up" && (this.#level ?? oldestLevel) < oldestLevel ? "incompatible" : this.#state;
  }

  recordActivity(nowMs: number): void {
    this.#receivedMs = nowMs;
    this.suspectedMs = undefined;
    if (this.#reachableFrom.size > 0) this.#reachableFrom.clear();
  }

  /** Records another host's probe reply: when that host last reached this peer, or undefined if it cannot. */
  recordProbeReply(host: HostId, atMs: number | undefined): void {
    if (atMs === undefined) this.#reachableFrom.delete(host);
    else this.#reachableFrom.set(host, atMs);
  }

  reachableFromSince(sinceMs: number): HostId[] {
    return [...this.#reachableFrom].filter(([, atMs]) => atMs >= sinceMs).map(([host]) => host);
  }

  stateAgeMs(nowMs: number): number {
    return nowMs - this.#sinceMs;
  }

  silentMs(nowMs: number): number {
    return nowMs - (this.#receivedMs ?? this.#sinceMs);
  }

  /** Returns undefined if the peer was already up. `isSameLink`: the link was only silent, with no new hello. */
  up(nowMs: number, features: readonly string[], isSameLink: boolean): PeerUp | undefined {
    const wasReachable = this.#receivedMs !== undefined;
    const downMs = nowMs - this.#sinceMs;
    this.#features = features;
    this.#level = levelOf(features);
    this.lostMs = undefined;
    this.recordActivity(nowMs);
    if (this.#state === "up") return undefined;
    this.#enter("up", nowMs);
    return { kind: "up", host: this.#member.hostId, ...(wasReachable && { downMs }), isSameLink, features };
  }

  /** Returns undefined if the peer was not up. Only probe replies since `sinceMs` count. */
  down(nowMs: number, reason: PeerDown["reason"], sinceMs: number): PeerDown | undefined {
    if (this.#state !== "up") return undefined;
    this.#enter("down", nowMs);
    this.suspectedMs = undefined;
    this.keptMs = Number.NEGATIVE_INFINITY;
    const heardBy = this.reachableFromSince(sinceMs);
    return { kind: "down", host: this.#member.hostId, reason, heardAgeMs: this.silentMs(nowMs), heardBy };
  }

  incompatible(nowMs: number): void {
    if (this.#state === "down") this.#enter("incompatible", nowMs);
  }

  status(
    nowMs: number,
    sinceMs: number,
    link: { readonly roundTripMs: number | undefined; readonly queuedBytes: number } | undefined,
  ) {
    const status: MemberStatus = {
      member: this.#member,
      state: this.usableState,
      stateAgeMs: this.stateAgeMs(nowMs),
      ...(this.#receivedMs !== undefined && { heardAgeMs: nowMs - this.#receivedMs }),
      ...(link?.roundTripMs !== undefined && { roundTripMs: link.roundTripMs }),
      features: this.#features,
      queuedBytes: link?.queuedBytes ?? 0,
      ...(this.suspectedMs !== undefined && { suspectedMs: nowMs - this.suspectedMs }),
      heardBy: this.reachableFromSince(sinceMs),
    };
    return status;
  }

  #enter(state: MemberStatus["state"], nowMs: number): void {
    this.#state = state;
    this.#sinceMs = nowMs;
  }
}
