/**
 * A set of callbacks. Each listener runs in its own microtask, in order. An exception in a listener is therefore
 * treated as a bug that terminates the agent, and not as a failure of the stream that delivered the message.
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

  /**
   * Calls the listeners synchronously, for a caller that already runs in its own task and measures how long they take.
   */
  emitNow(...args: A): void {
    for (const listener of this.#listeners) listener(...args);
  }

  clear(): void {
    this.#listeners.clear();
  }
}
