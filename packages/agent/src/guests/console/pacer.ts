import { setTimeout as delay } from "node:timers/promises";

/** Minimum cost of a message, so that the message rate is limited as well. */
const messageBytes = 8 * 1024;

/** A rate limiter without bursts: each caller waits until the messages before its own have used up their time. */
export class Pacer {
  readonly #bytesPerMs: number;
  #freeAtMs = 0;

  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  async wait(bytes: number): Promise<void> {
    const nowMs = performance.now();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + Math.max(bytes, messageBytes) / this.#bytesPerMs;
    if (startMs > nowMs) await delay(startMs - nowMs);
  }
}
