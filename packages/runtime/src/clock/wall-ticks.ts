/**
 * A timer that comes on the multiples of its period, by the time of day.
 *
 * Waking up costs an idle process more than what it wakes up for. So the timers of one host come together, and as hosts keep their clocks
 * alike, those of a whole fleet do: heartbeats that are sent at one tick arrive together, and are read in one go. All of a
 * process hang on one timer of the system, for two that are due within the same millisecond wake it twice. Nothing
 * depends on the time of day being right: a clock that is set makes one pause shorter, or longer by a quarter.
 */

/** What is due within this is done with what is due now. @default 5 ms: a quarter of the shortest period, which an early tick may be early */
const togetherMs = 5;

/** One series of ticks, as the common timer sees it. */
interface Ticking {
  /** By `performance.now`. */
  readonly dueMs: number;
  /** Plans the next one and returns the work of this one. */
  take(): () => void;
}

/** The one timer of this process. It does not keep the process alive. */
class CommonTimer {
  readonly #waiting = new Set<Ticking>();
  #timer: NodeJS.Timeout | undefined;
  #firesMs = Number.POSITIVE_INFINITY;

  add(ticking: Ticking): void {
    this.#waiting.add(ticking);
    if (ticking.dueMs < this.#firesMs) this.#arm();
  }

  remove(ticking: Ticking): void {
    this.#waiting.delete(ticking);
    if (this.#waiting.size === 0) this.#arm();
  }

  #arm(): void {
    clearTimeout(this.#timer);
    this.#firesMs = Math.min(...[...this.#waiting].map(({ dueMs }) => dueMs));
    if (this.#waiting.size === 0) return;
    this.#timer = setTimeout(() => this.#fire(), Math.max(0, this.#firesMs - performance.now())).unref();
  }

  #fire(): void {
    const untilMs = performance.now() + togetherMs;
    const due = [...this.#waiting].filter(({ dueMs }) => dueMs <= untilMs);
    const works = due.map((ticking) => [ticking, ticking.take()] as const);
    // Before any work, which may throw.
    this.#arm();
    for (const [ticking, work] of works) if (this.#waiting.has(ticking)) inItsOwnName(work);
  }
}

/** What one throws ends the process as before, and is none of the others' business. */
function inItsOwnName(work: () => void): void {
  try {
    work();
  } catch (error) {
    setImmediate(() => {
      throw error;
    });
  }
}

const common = new CommonTimer();

/** One series of ticks. */
export class WallTicks implements Ticking {
  readonly #periodMs: number;
  readonly #onTick: (lateMs: number) => void;
  #dueMs = 0;

  /** Ticks until `stop`, and does not keep the process alive. `onTick` is told how much too late it is called. */
  constructor(periodMs: number, onTick: (lateMs: number) => void) {
    this.#periodMs = periodMs;
    this.#onTick = onTick;
    this.#plan();
    common.add(this);
  }

  get dueMs(): number {
    return this.#dueMs;
  }

  /** How much the tick that is due is late already. Milliseconds. */
  get overdueMs(): number {
    return Math.max(0, performance.now() - this.#dueMs);
  }

  take(): () => void {
    const lateMs = this.overdueMs;
    this.#plan();
    return () => this.#onTick(lateMs);
  }

  stop(): void {
    common.remove(this);
  }

  #plan(): void {
    const leftMs = this.#periodMs - (Date.now() % this.#periodMs);
    // Timers may come a moment early; the same multiple must not come twice.
    const waitMs = leftMs < this.#periodMs / 4 ? leftMs + this.#periodMs : leftMs;
    this.#dueMs = performance.now() + waitMs;
  }
}
