/** The failure detector subtracts event loop lag, because a peer's heartbeat may be queued behind our own work. */

import { WallTicks } from "./wall-ticks.ts";

/** A stall is underestimated by at most this period, which is a fifth of the shortest reported stall. */
export const lagPeriodMs = 100;

export class LoopLag {
  readonly #ticks: WallTicks;
  #latestMs = 0;
  #maximumMs = 0;

  constructor(periodMs = lagPeriodMs) {
    this.#ticks = new WallTicks(periodMs, (lateMs) => {
      this.#latestMs = lateMs;
      this.#maximumMs = Math.max(this.#maximumMs, lateMs);
    });
  }

  /** The lag of the last sample, or of the currently overdue sample if that is larger. */
  get latestMs(): number {
    return Math.max(this.#latestMs, this.#ticks.overdueMs);
  }

  takeMaximumMs(): number {
    const maximum = Math.max(this.#maximumMs, this.latestMs);
    this.#maximumMs = 0;
    return maximum;
  }

  stop(): void {
    this.#ticks.stop();
  }
}
