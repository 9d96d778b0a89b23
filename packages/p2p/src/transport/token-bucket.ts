/**
 * Rate limit per member (a token bucket).
 *
 * gossipsub keeps accepted messages for seconds and their ids for minutes, so one member could fill the memory of all
 * others. The burst lets all guests change at once; a flood is dropped before it is decoded or relayed. Direct
 * messages are not kept, so their limit is higher.
 */

export interface AllowanceRate {
  readonly burstBytes: number;
  /** Bytes in a second after that. */
  readonly bytesPerSecond: number;
}

/** Gossip: the burst covers about six updates each for a thousand guests. */
export const gossipRate: AllowanceRate = { burstBytes: 2 * 1024 * 1024, bytesPerSecond: 512 * 1024 };
/** Messages over a link: 4,000 small ones in a second keep a fifth of a core busy; a claim of a thousand guests needs 40. */
export const directRate: AllowanceRate = { burstBytes: 8 * 1024 * 1024, bytesPerSecond: 4 * 1024 * 1024 };

/** What a frame costs however small it is, so that many tiny ones are a flood too. */
const frameBytes = 1024;

export class TokenBucket {
  readonly #rate: AllowanceRate;
  #left: number;
  #readMs: number | undefined;

  constructor(rate: AllowanceRate = gossipRate) {
    this.#rate = rate;
    this.#left = rate.burstBytes;
  }

  take(bytes: number, nowMs: number): boolean {
    const passedMs = Math.max(0, nowMs - (this.#readMs ?? nowMs));
    this.#readMs = nowMs;
    const { burstBytes, bytesPerSecond } = this.#rate;
    this.#left = Math.min(burstBytes, this.#left + (passedMs * bytesPerSecond) / 1_000);
    const price = bytes + frameBytes;
    if (price > this.#left) return false;
    this.#left -= price;
    return true;
  }
}
