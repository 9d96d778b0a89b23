/**
 * Tracks which of one host's gossip batches are missing. Batches are numbered and heartbeats carry the latest number,
 * so both losses and duplicates are detected. The mesh reorders batches, so a gap counts only after a short delay.
 */
import type { GossipPosition } from "../schemas/frame-schema.ts";

/** A gap younger than this may still be filled by reordered gossip. */
const gapDelayMs = 200;
/** A larger jump in sequence numbers means a bogus number or hours of suspension. It is left to the digest exchange. */
const jumpMax = 1_024;
/** Number of pulls for one gap before it is left to the digest exchange. */
const pullsMax = 3;

/** An inclusive range of missing sequence numbers in the agent run `life`. Its fields are sent in a pull request. */
export interface Gap {
  readonly life: number;
  readonly from: number;
  readonly to: number;
}

/** A `duplicate` arrived twice because this host pulled it. A `replayed` batch has no such explanation. */
export type Arrival = "new" | "duplicate" | "replayed";

export class GossipSequence {
  #life = 0;
  #upTo = 0;
  #highest = 0;
  #gapSinceMs: number | undefined;
  #pulls = 0;
  #lost = 0;
  #pullsWithoutGossip = 0;
  readonly #above = new Set<number>();
  readonly #pulled = new Set<number>();

  takeLost(): number {
    const lost = this.#lost;
    this.#lost = 0;
    return lost;
  }

  /** Records that gossip from this origin arrived, valid or not, which shows that delivery works. */
  arrived(): void {
    this.#pullsWithoutGossip = 0;
  }

  /** Number of pulls since gossip last arrived from this origin. A high count means that gossip delivery is broken. */
  get pullsWithoutGossip(): number {
    return this.#pullsWithoutGossip;
  }

  /** Batches from before a newly seen run's position are not requested. */
  onHello(position: GossipPosition): void {
    if (position.life === this.#life) this.announce(position);
    else this.#begin(position.life, position.seq);
    this.#pullsWithoutGossip = 0;
  }

  announce(position: GossipPosition): void {
    if (position.life !== this.#life || position.seq <= this.#highest) return;
    this.#raise(position.seq);
  }

  receive(position: GossipPosition, via: "gossip" | "pull"): Arrival {
    const { life, seq } = position;
    if (life < this.#life) return "replayed";
    if (life > this.#life) this.#begin(life, seq - 1);
    if (seq <= this.#upTo || this.#above.has(seq)) {
      return via === "pull" || this.#pulled.delete(seq) ? "duplicate" : "replayed";
    }
    this.#raise(seq);
    this.#above.add(seq);
    if (via === "gossip") this.arrived();
    else this.#pulled.add(seq);
    this.#advance();
    return "new";
  }

  /** Returns the oldest gap if it is due to be pulled. Each call that returns a gap counts as a pull. */
  takeGap(nowMs: number, timeoutScale = 1): Gap | undefined {
    if (this.#highest <= this.#upTo) {
      this.#gapSinceMs = undefined;
      this.#pulls = 0;
      return undefined;
    }
    this.#gapSinceMs ??= nowMs;
    if (nowMs - this.#gapSinceMs < gapDelayMs * timeoutScale) return undefined;
    this.#gapSinceMs = nowMs;
    const from = this.#upTo + 1;
    let to = from;
    while (to < this.#highest && !this.#above.has(to + 1)) to += 1;
    if (this.#pulls >= pullsMax) {
      this.#giveUp(to);
      return undefined;
    }
    this.#pulls += 1;
    this.#pullsWithoutGossip += 1;
    return { life: this.#life, from, to };
  }

  #begin(life: number, upTo: number): void {
    this.#life = life;
    this.#upTo = upTo;
    this.#highest = upTo;
    this.#above.clear();
    this.#pulled.clear();
    this.#pulls = 0;
    this.#gapSinceMs = undefined;
  }

  #raise(seq: number): void {
    this.#highest = Math.max(this.#highest, seq);
    if (this.#highest - this.#upTo > jumpMax) this.#giveUp(this.#highest - 1);
  }

  #giveUp(to: number): void {
    // Iterate over the received numbers, not the missing ones, so that a huge bogus number causes no huge loop.
    let received = 0;
    for (const seq of this.#above) {
      if (seq > to) continue;
      this.#above.delete(seq);
      received += 1;
    }
    this.#lost += to - this.#upTo - received;
    this.#upTo = to;
    this.#pulls = 0;
    this.#advance();
  }

  #advance(): void {
    const before = this.#upTo;
    while (this.#above.delete(this.#upTo + 1)) this.#upTo += 1;
    if (this.#upTo > before) this.#pulls = 0;
    for (const seq of this.#pulled) {
      if (this.#pulled.size <= jumpMax) break;
      this.#pulled.delete(seq);
    }
  }
}
