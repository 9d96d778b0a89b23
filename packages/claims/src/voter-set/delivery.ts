/** Only a few pages of a copy are in flight to a new voter at a time, so that renewals never queue behind many. */

const inFlightMax = 4;

export class Delivery {
  readonly #stored = new Set<number>();
  readonly #inFlight = new Set<number>();

  has(pageCount: number): boolean {
    return this.#stored.size >= pageCount;
  }

  take(pageCount: number): readonly number[] {
    const due: number[] = [];
    for (let page = 0; page < pageCount && this.#inFlight.size < inFlightMax; page += 1) {
      if (this.#stored.has(page) || this.#inFlight.has(page)) continue;
      this.#inFlight.add(page);
      due.push(page);
    }
    return due;
  }

  /** Records an acknowledged page; returns false for a duplicate. */
  acknowledge(page: number): boolean {
    this.#inFlight.delete(page);
    return this.#stored.size < this.#stored.add(page).size;
  }

  /** Treats the pages in flight as lost. */
  retry(): void {
    this.#inFlight.clear();
  }

  /** A voter that reports missing pages after acknowledging all dropped them when an earlier change activated it. */
  onIncomplete(pageCount: number): void {
    if (this.has(pageCount)) this.#stored.clear();
    this.retry();
  }
}
