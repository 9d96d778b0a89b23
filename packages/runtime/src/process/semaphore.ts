export class Semaphore {
  #permits: number;
  #used = 0;
  readonly #waiting: (() => void)[] = [];

  constructor(permits: number) {
    this.#permits = permits;
  }

  /** Tasks that already run are not affected by a lower number. */
  resize(permits: number): void {
    this.#permits = permits;
    this.#admit();
  }

  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#used < this.#permits) this.#used += 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      this.#used -= 1;
      this.#admit();
    }
  }

  /** A permit passes directly to the next waiter, so a later task cannot overtake it. */
  #admit(): void {
    for (; this.#used < this.#permits && this.#waiting.length > 0; this.#used += 1) this.#waiting.shift()?.();
  }
}
