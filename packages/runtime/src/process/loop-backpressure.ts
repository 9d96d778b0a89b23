/**
 * Backpressure for bulk work. Starting many guests at once on a host short of CPU delays the lease renewal; a lost
 * lease pauses all guests, and resuming them delays the next renewal. So bulk work waits until the event loop is
 * responsive.
 */
import { setTimeout as delay } from "node:timers/promises";

const probeMs = 10;
/** Acceptable timer lag: a few busy event loop iterations, and a tenth of what a lease tolerates. */
const lateMs = 60;
/** After this timeout the work starts anyway, because only progress can end the overload. */
const waitMaxMs = 3_000;

/** A probe also admits the work that follows this closely, whose results then share one poll and one message. */
const trustedMs = 200;

export class LoopBackpressure {
  readonly #sleep: (ms: number) => Promise<unknown>;
  readonly #nowMs: () => number;
  #responsiveMs = Number.NEGATIVE_INFINITY;

  constructor(deps: { readonly sleep?: (ms: number) => Promise<unknown>; readonly nowMs?: () => number } = {}) {
    this.#sleep = deps.sleep ?? ((ms) => delay(ms));
    this.#nowMs = deps.nowMs ?? (() => performance.now());
  }

  /** Resolves once a timer fires on time, or after `limitMs`, but at most 3 s. */
  async whenResponsive(limitMs: number = waitMaxMs): Promise<void> {
    const sinceMs = this.#nowMs();
    if (sinceMs - this.#responsiveMs < trustedMs) return;
    const timeoutMs = Math.min(waitMaxMs, limitMs);
    for (let beganMs = sinceMs; beganMs - sinceMs < timeoutMs; beganMs = this.#nowMs()) {
      await this.#sleep(probeMs);
      if (this.#nowMs() - beganMs >= probeMs + lateMs) continue;
      this.#responsiveMs = this.#nowMs();
      return;
    }
  }
}
