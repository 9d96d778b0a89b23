/** Due times by name: a binary heap with lazy deletion, so that a step stays cheap with 10,000 guests. */
export class Schedule {
  readonly #due = new Map<string, number>();
  readonly #heap: { readonly atMs: number; readonly name: string }[] = [];
  /** Cached, because every step reads it several times. */
  #nextMs: number | undefined;

  /** Sets or replaces the due time (boot time) of a name. Infinity removes the name. */
  set(name: string, atMs: number): void {
    if (this.#due.get(name) === atMs) return;
    this.#nextMs = undefined;
    if (!Number.isFinite(atMs)) {
      this.#due.delete(name);
      return;
    }
    this.#due.set(name, atMs);
    this.#push({ atMs, name });
  }

  /** The earliest due time; infinity if the schedule is empty. */
  get nextMs(): number {
    if (this.#nextMs === undefined) {
      this.#dropStale();
      this.#nextMs = this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY;
    }
    return this.#nextMs;
  }

  take(nowMs: number): readonly string[] {
    const names: string[] = [];
    this.#nextMs = undefined;
    for (;;) {
      this.#dropStale();
      const top = this.#heap[0];
      if (top === undefined || top.atMs > nowMs) return names;
      this.#due.delete(top.name);
      this.#pop();
      names.push(top.name);
    }
  }

  #dropStale(): void {
    for (let top = this.#heap[0]; top !== undefined && this.#due.get(top.name) !== top.atMs; top = this.#heap[0])
      this.#pop();
  }

  #push(entry: { readonly atMs: number; readonly name: string }): void {
    const heap = this.#heap;
    let index = heap.push(entry) - 1;
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      const parent = heap[parentIndex];
      if (parent === undefined || parent.atMs <= entry.atMs) break;
      heap[index] = parent;
      heap[parentIndex] = entry;
      index = parentIndex;
    }
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let index = 0;
    for (;;) {
      let childIndex = 2 * index + 1;
      const left = heap[childIndex];
      const right = heap[childIndex + 1];
      if (left === undefined) break;
      let child = left;
      if (right !== undefined && right.atMs < left.atMs) {
        child = right;
        childIndex += 1;
      }
      if (child.atMs >= last.atMs) break;
      heap[index] = child;
      index = childIndex;
    }
    heap[index] = last;
  }
}
