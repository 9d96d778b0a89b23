import { AwakeClock } from "../../src/failure-detection/awake-clock.ts";

const tickMs = 10;

/** Excludes stalls of this process, which the peer network does not count toward its timeouts either. */
export class AwakeStopwatch implements Disposable {
  readonly #clock = new AwakeClock(tickMs);
  readonly #startedMs = this.#clock.nowMs;
  readonly #timer = setInterval(() => this.#clock.tick(), tickMs);

  get elapsedMs(): number {
    return this.#clock.nowMs - this.#startedMs;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
