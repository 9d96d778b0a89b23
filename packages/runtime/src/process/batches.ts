interface Batch<Item, Result> {
  readonly items: Set<Item>;
  readonly result: Promise<Result>;
}

/** Lets requests join one of the same key that still waits for its turn, so that a burst is served by few operations. */
export class Batches<Item, Result> {
  readonly #waiting = new Map<string, Batch<Item, Result>>();
  readonly #itemsMax: number;

  constructor(itemsMax = Number.POSITIVE_INFINITY) {
    this.#itemsMax = itemsMax;
  }

  /** @param serve is called for a new batch. It calls `take` when its turn has come, after which no request joins. */
  join(key: string, added: readonly Item[], serve: (take: () => readonly Item[]) => Promise<Result>): Promise<Result> {
    let batch = this.#waiting.get(key);
    if (batch === undefined || batch.items.size + added.length > this.#itemsMax) {
      const items = new Set<Item>();
      const take = () => {
        if (this.#waiting.get(key)?.items === items) this.#waiting.delete(key);
        return [...items];
      };
      batch = { items, result: Promise.resolve(take).then(serve).finally(take) };
      this.#waiting.set(key, batch);
    }
    for (const item of added) batch.items.add(item);
    return batch.result;
  }
}
