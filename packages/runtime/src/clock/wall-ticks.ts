/**
 * A periodic timer aligned to multiples of its period in wall-clock time.
 *
 * Wake-ups dominate an idle agent's CPU use. Alignment coalesces the timers of one host and, with synchronized clocks,
 * the heartbeats of a whole fleet. All instances share one system timer. Nothing depends on the wall clock being right:
 * setting it only shortens one interval, or lengthens it by up to a quarter.
 */

/** Ticks due within this window fire together: a quarter of the shortest period. */
const coalesceMs = 5;

interface Ticking {
  /** Due time on the `performance.now` clock. */
  readonly dueMs: number;
  /** Schedules the next tick and returns the callback for the current tick. */
  take(): () => void;
}

/** The single system timer that all `WallTicks` share. It does not keep the process alive. */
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
    const untilMs = performance.now() + coalesceMs;
    const due = [...this.#waiting].filter(({ dueMs }) => dueMs <= untilMs);
    const callbacks = due.map((ticking) => [ticking, ticking.take()] as const);
    // Rearm before running the callbacks, which may throw.
    this.#arm();
    for (const [ticking, work] of callbacks) if (this.#waiting.has(ticking)) runIsolated(work);
  }
}

/** Rethrows later, so that an exception still ends the process but the other callbacks run first. */
function runIsolated(work: () => void): void {
  try {
    work();
  } catch (error) {
    setImmediate(() => {
      throw error;
    });
  }
}

const common = new CommonTimer();

export class WallTicks implements Ticking {
  readonly #periodMs: number;
  readonly #onTick: (lateMs: number) => void;
  #dueMs = 0;

  /** Ticks until `stop` is called, without keeping the process alive. `onTick` receives how late the tick is. */
  constructor(periodMs: number, onTick: (lateMs: number) => void) {
    this.#periodMs = periodMs;
    this.#onTick = onTick;
    this.#plan();
    common.add(this);
  }

  get dueMs(): number {
    return this.#dueMs;
  }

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
    // A timer may fire slightly early, so skip an imminent multiple instead of ticking twice for it.
    const waitMs = leftMs < this.#periodMs / 4 ? leftMs + this.#periodMs : leftMs;
    this.#dueMs = performance.now() + waitMs;
  }
}
