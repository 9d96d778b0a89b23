/**
 * Each listener runs in its own microtask, in order, so that an exception terminates the agent as a bug and does not
 * count as a failure of the stream that delivered the message.
 */
export class Listeners<A extends readonly unknown[]> {
  readonly #listeners = new Set<(...args: A) => void>();

  add(listener: (...args: A) => void): () => void {
    const own = (...args: A) => listener(...args);
    this.#listeners.add(own);
    return () => {
      this.#listeners.delete(own);
    };
  }

  emit(...args: A): void {
    for (const listener of this.#listeners) {
      queueMicrotask(() => {
        if (this.#listeners.has(listener)) listener(...args);
      });
    }
  }

  /** For a caller that already runs in its own task and measures how long the listeners take. */
  emitNow(...args: A): void {
    for (const listener of this.#listeners) listener(...args);
  }

  clear(): void {
    this.#listeners.clear();
  }
}
