/**
 * A clock that excludes stalls of this process. While the process is stopped, starved or busy it receives nothing,
 * which is no evidence that its peers have failed. Each tick's lateness is therefore subtracted from all ages.
 */

/** How long after a late tick the process still counts as lagging. */
const lagMemoryMs = 1_000;

export class AwakeClock {
  readonly #read: () => number;
  #tickMs: number;
  #lagMs = 0;
  #tickedMs: number;
  #laggedMs = Number.NEGATIVE_INFINITY;

  constructor(tickMs: number, read: () => number = () => performance.now()) {
    this.#read = read;
    this.#tickMs = tickMs;
    this.#tickedMs = read();
  }

  get nowMs(): number {
    const sinceTick = this.#read() - this.#tickedMs;
    return this.#tickedMs - this.#lagMs + Math.min(sinceTick, 2 * this.#tickMs);
  }

  get lagMs(): number {
    return this.#lagMs;
  }

  /** Whether this process is running late, or was within the last `lagMemoryMs`. */
  get isLagging(): boolean {
    const now = this.#read();
    return now - this.#tickedMs > 2 * this.#tickMs || now - this.#laggedMs < lagMemoryMs;
  }

  setTickMs(tickMs: number): void {
    this.tick();
    this.#tickMs = tickMs;
  }

  tick(): void {
    const now = this.#read();
    const sinceTick = now - this.#tickedMs;
    const lateMs = sinceTick - 2 * this.#tickMs;
    if (lateMs > 0) {
      this.#lagMs += lateMs;
      this.#laggedMs = now;
    }
    this.#tickedMs = now;
  }
}
