import { setTimeout as delay } from "node:timers/promises";

/** However small, a message costs this much, which limits their number too. */
const messageBytes = 8 * 1024;

/** A rate limit without bursts: callers wait, in order, until the messages before theirs are paid for. */
export class Pacer {
  readonly #bytesPerMs: number;
  #freeAtMs = 0;

  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  async pass(bytes: number): Promise<void> {
    const nowMs = performance.now();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + Math.max(bytes, messageBytes) / this.#bytesPerMs;
    if (startMs > nowMs) await delay(startMs - nowMs);
  }
}
