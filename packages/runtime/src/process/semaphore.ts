export class Semaphore {
  #permits: number;
  #used = 0;
  readonly #waiting: { readonly rank: number; readonly admit: () => void }[] = [];

  constructor(permits: number) {
    this.#permits = permits;
  }

  /** Tasks that already run are not affected by a lower number. */
  resize(permits: number): void {
    this.#permits = permits;
    this.#admit();
  }

  /** @param rank a waiting task of a lower rank goes first */
  async run<Result>(task: () => Promise<Result>, rank = 0): Promise<Result> {
    if (this.#used < this.#permits) this.#used += 1;
    else {
      const place = this.#waiting.findLastIndex((other) => other.rank <= rank) + 1;
      await new Promise<void>((admit) => this.#waiting.splice(place, 0, { rank, admit }));
    }
    try {
      return await task();
    } finally {
      this.#used -= 1;
      this.#admit();
    }
  }

  /** A permit passes directly to the next waiter, so a later task cannot overtake it. */
  #admit(): void {
    for (; this.#used < this.#permits && this.#waiting.length > 0; this.#used += 1) this.#waiting.shift()?.admit();
  }
}
