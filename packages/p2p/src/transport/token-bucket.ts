/**
 * Rate limit per member (a token bucket).
 *
 * gossipsub keeps accepted messages for seconds and their ids for minutes, so one member could fill the memory of all
 * others. The burst lets all guests change at the same time; a flood is dropped before it is decoded or relayed. Direct
 * messages are not kept, so their limit is higher.
 */

export interface RateLimit {
  readonly burst: number;
  readonly perSecond: number;
  /** Added to the cost of each `take`. */
  readonly overhead?: number;
}

/** Each frame costs this many bytes more than its size, so that a flood of tiny frames is limited too. */
const overhead = 1024;

/** Rate limit for gossip, in bytes. The burst covers about six updates each for a thousand guests. */
const gossipRate: RateLimit = { burst: 2 * 1024 * 1024, perSecond: 512 * 1024, overhead };
/** Allows a link 4,000 small messages per second, which use a fifth of a core. Claiming a thousand guests takes 40. */
export const directRate: RateLimit = { burst: 8 * 1024 * 1024, perSecond: 4 * 1024 * 1024, overhead };

export class TokenBucket {
  readonly #rate: RateLimit;
  #tokens: number;
  #readMs: number | undefined;

  constructor(rate: RateLimit = gossipRate) {
    this.#rate = rate;
    this.#tokens = rate.burst;
  }

  take(amount: number, nowMs: number): boolean {
    const elapsedMs = Math.max(0, nowMs - (this.#readMs ?? nowMs));
    this.#readMs = nowMs;
    const { burst, perSecond, overhead = 0 } = this.#rate;
    this.#tokens = Math.min(burst, this.#tokens + (elapsedMs * perSecond) / 1_000);
    const cost = amount + overhead;
    if (cost > this.#tokens) return false;
    this.#tokens -= cost;
    return true;
  }
}
