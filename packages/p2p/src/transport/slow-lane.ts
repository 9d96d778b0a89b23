/**
 * A queue of low-priority messages, processed in time slices after the other work of an event loop iteration. While
 * this host lags, the queue gets only an occasional slice. When it is full, the oldest messages are dropped.
 */

const sliceMs = 5;
const pauseMs = 250;
/** A late slice is longer by this share of its delay. Otherwise the queue would stall when iterations take seconds. */
const delayShare = 0.5;
const sliceMaxMs = 250;
/** Queue limit: a fleet of ten sends this many in a few seconds when all its guests change. */
const waitingMax = 512;

export interface SlowLaneDependencies<T> {
  readonly deliver: (item: T) => void;
  readonly onDropped: () => void;
  readonly isLagging: () => boolean;
}

export class SlowLane<T> {
  readonly #deps: SlowLaneDependencies<T>;
  #waiting: T[] = [];
  #dueMs = 0;
  #immediate: NodeJS.Immediate | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(deps: SlowLaneDependencies<T>) {
    this.#deps = deps;
  }

  take(item: T): void {
    if (this.#waiting.length >= waitingMax) {
      this.#waiting.shift();
      this.#deps.onDropped();
    }
    this.#waiting.push(item);
    this.#schedule();
  }

  has(predicate: (item: T) => boolean): boolean {
    return this.#waiting.some(predicate);
  }

  stop(): void {
    this.#waiting = [];
    clearImmediate(this.#immediate);
    clearTimeout(this.#timer);
    this.#immediate = undefined;
    this.#timer = undefined;
  }

  #schedule(): void {
    if (this.#waiting.length === 0 || this.#immediate !== undefined || this.#timer !== undefined) return;
    const isLagging = this.#deps.isLagging();
    this.#dueMs = performance.now() + (isLagging ? pauseMs : 0);
    if (isLagging) this.#timer = setTimeout(() => this.#slice(), pauseMs);
    else this.#immediate = setImmediate(() => this.#slice());
  }

  #slice(): void {
    this.#immediate = undefined;
    this.#timer = undefined;
    const nowMs = performance.now();
    const untilMs = nowMs + Math.min(sliceMaxMs, sliceMs + delayShare * Math.max(0, nowMs - this.#dueMs));
    try {
      do {
        const next = this.#waiting.shift();
        if (next === undefined) return;
        this.#deps.deliver(next);
      } while (performance.now() < untilMs);
    } finally {
      this.#schedule();
    }
  }
}
