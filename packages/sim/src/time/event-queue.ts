/**
 * The queue of future events, which defines virtual time: running the earliest entry advances the clock.
 *
 * It is a binary heap in one array of same-shaped objects, ordered by time and then by insertion, so that ties are
 * deterministic. Handlers are created once per kind of event and get their payload as an argument, which avoids a
 * closure per event. A canceled entry stays in the heap and is skipped.
 */
export interface Scheduled {
  /** Virtual true time in ms. */
  readonly at: number;
  readonly order: number;
  /** Cleared by {@link EventQueue.cancel}. */
  live: boolean;
  readonly handler: (payload: never) => void;
  readonly payload: unknown;
}

export class EventQueue {
  #heap: Scheduled[] = [];
  #order = 0;
  #nowMs = 0;

  /** Virtual true time since the start of the run. No simulated host can read it. */
  get nowMs(): number {
    return this.#nowMs;
  }

  get size(): number {
    return this.#heap.length;
  }

  get scheduled(): number {
    return this.#order;
  }

  /** Schedules `handler(payload)`; a time in the past means now. */
  at<T>(atMs: number, handler: (payload: T) => void, payload: T): Scheduled {
    const at = Math.max(atMs, this.#nowMs);
    const entry: Scheduled = { at, order: this.#order++, live: true, handler: handler as (p: never) => void, payload };
    this.#push(entry);
    return entry;
  }

  after<T>(delayMs: number, handler: (payload: T) => void, payload: T): Scheduled {
    return this.at(this.#nowMs + delayMs, handler, payload);
  }

  cancel(entry: Scheduled | undefined): void {
    if (entry !== undefined) entry.live = false;
  }

  /** If no live entry is due by `untilMs`, advances the time to `untilMs` and returns false. */
  runNext(untilMs: number): boolean {
    for (;;) {
      const next = this.#heap[0];
      if (next === undefined || next.at > untilMs) {
        this.#nowMs = Math.max(this.#nowMs, untilMs);
        return false;
      }
      this.#pop();
      if (!next.live) continue;
      this.#nowMs = next.at;
      next.live = false;
      (next.handler as (payload: unknown) => void)(next.payload);
      return true;
    }
  }

  #push(entry: Scheduled): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(entry);
    while (at > 0) {
      const up = (at - 1) >> 1;
      const parent = heap[up] as Scheduled;
      if (parent.at < entry.at || (parent.at === entry.at && parent.order < entry.order)) break;
      heap[at] = parent;
      at = up;
    }
    heap[at] = entry;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as Scheduled;
    const size = heap.length;
    if (size === 0) return;
    let at = 0;
    for (;;) {
      let down = 2 * at + 1;
      if (down >= size) break;
      let child = heap[down] as Scheduled;
      const right = heap[down + 1];
      if (right !== undefined && (right.at < child.at || (right.at === child.at && right.order < child.order))) {
        child = right;
        down += 1;
      }
      if (last.at < child.at || (last.at === child.at && last.order < child.order)) break;
      heap[at] = child;
      at = down;
    }
    heap[at] = last;
  }
}
