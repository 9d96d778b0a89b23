import type { HostId } from "@berth/claims";
import { GossipSequence } from "../gossip/gossip-sequence.ts";
import type { Member, MemberStatus, PeerDown, PeerUp } from "../peer-network.ts";
import { directRate, TokenBucket } from "../transport/token-bucket.ts";

/** What is remembered of one member between its connections. All times are of the awake clock. */
export class PeerRecord {
  readonly sequence = new GossipSequence();
  /** For gossip. */
  readonly allowance = new TokenBucket();
  /** For what comes over its link. */
  readonly direct = new TokenBucket(directRate);
  /** When the peer was probed, directly and through others; undefined while it is reachable. */
  suspectedMs: number | undefined;
  /** When the others were asked last. */
  askedMs = Number.NEGATIVE_INFINITY;
  /** When it was last decided to keep the link although nothing arrives over it. */
  keptMs = Number.NEGATIVE_INFINITY;
  /** When the kernel was last asked about the link of a peer that is still up. */
  kernelAskedMs = Number.NEGATIVE_INFINITY;
  /** When the link was lost; undefined while there is one, and before the first. */
  lostMs: number | undefined;
  #member: Member;
  #state: MemberStatus["state"] = "down";
  #sinceMs: number;
  #heardMs: number | undefined;
  #features: readonly string[] = [];
  /** Other hosts that reached it, and when. */
  readonly #heardBy = new Map<HostId, number>();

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

  heard(nowMs: number): void {
    this.#heardMs = nowMs;
    this.suspectedMs = undefined;
    if (this.#heardBy.size > 0) this.#heardBy.clear();
  }

  /** Records another host's probe reply: when it last reached this peer, or undefined. */
  heardThrough(host: HostId, atMs: number | undefined): void {
    if (atMs === undefined) this.#heardBy.delete(host);
    else this.#heardBy.set(host, atMs);
  }

  /** The hosts that have reached it since then. */
  reachableFromSince(sinceMs: number): HostId[] {
    return [...this.#heardBy].filter(([, atMs]) => atMs >= sinceMs).map(([host]) => host);
  }

  /** Since it came into its state. */
  stateAgeMs(nowMs: number): number {
    return nowMs - this.#sinceMs;
  }

  silentMs(nowMs: number): number {
    return nowMs - (this.#heardMs ?? this.#sinceMs);
  }

  /** The event to emit, unless it was up already. `isSameLink`: the link was only silent, and there was no new hello. */
  up(nowMs: number, features: readonly string[], isSameLink: boolean): PeerUp | undefined {
    const wasHeard = this.#heardMs !== undefined;
    const downMs = nowMs - this.#sinceMs;
    this.#features = features;
    this.lostMs = undefined;
    this.heard(nowMs);
    if (this.#state === "up") return undefined;
    this.#enter("up", nowMs);
    return { kind: "up", host: this.#member.hostId, ...(wasHeard && { downMs }), isSameLink, features };
  }

  /** The event to emit, unless it was not up. Only probe replies since `sinceMs` count. */
  down(nowMs: number, reason: PeerDown["reason"], sinceMs: number): PeerDown | undefined {
    if (this.#state !== "up") return undefined;
    this.#enter("down", nowMs);
    this.suspectedMs = undefined;
    this.keptMs = Number.NEGATIVE_INFINITY;
    const heardBy = this.reachableFromSince(sinceMs);
    return { kind: "down", host: this.#member.hostId, reason, heardAgeMs: this.silentMs(nowMs), heardBy };
  }

  /** Connected, but without a common protocol version. */
  incompatible(nowMs: number): void {
    if (this.#state === "down") this.#enter("incompatible", nowMs);
  }

  /** `sinceMs`: earlier probe replies are stale. */
  status(
    nowMs: number,
    sinceMs: number,
    link: { readonly roundTripMs: number | undefined; readonly queuedBytes: number } | undefined,
  ) {
    const status: MemberStatus = {
      member: this.#member,
      state: this.#state,
      stateAgeMs: this.stateAgeMs(nowMs),
      ...(this.#heardMs !== undefined && { heardAgeMs: nowMs - this.#heardMs }),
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
