/**
 * Rate limit per member (a token bucket).
 *
 * gossipsub keeps accepted messages for seconds and their ids for minutes, so one member could fill the memory of all
 * others. The burst lets all guests change at the same time; a flood is dropped before it is decoded or relayed. Direct
 * messages are not kept, so their limit is higher.
 */

export interface RateLimit {
  readonly burstBytes: number;
  readonly bytesPerSecond: number;
}

/** Rate limit for gossip. The burst covers about six updates each for a thousand guests. */
const gossipRate: RateLimit = { burstBytes: 2 * 1024 * 1024, bytesPerSecond: 512 * 1024 };
/** Allows a link 4,000 small messages per second, which use a fifth of a core. Claiming a thousand guests takes 40. */
export const directRate: RateLimit = { burstBytes: 8 * 1024 * 1024, bytesPerSecond: 4 * 1024 * 1024 };

/** Fixed cost charged per frame, so that a flood of tiny frames is limited too. */
const frameBytes = 1024;

export class TokenBucket {
  readonly #rate: RateLimit;
  #tokens: number;
  #readMs: number | undefined;

  constructor(rate: RateLimit = gossipRate) {
    this.#rate = rate;
    this.#tokens = rate.burstBytes;
  }

  take(bytes: number, nowMs: number): boolean {
    const elapsedMs = Math.max(0, nowMs - (this.#readMs ?? nowMs));
    this.#readMs = nowMs;
    const { burstBytes, bytesPerSecond } = this.#rate;
    this.#tokens = Math.min(burstBytes, this.#tokens + (elapsedMs * bytesPerSecond) / 1_000);
    const cost = bytes + frameBytes;
    if (cost > this.#tokens) return false;
    this.#tokens -= cost;
    return true;
  }
}
