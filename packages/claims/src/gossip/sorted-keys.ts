/**
 * The sorted keys of an origin that exceeds the entry limit. The store keeps only its lowest keys.
 *
 * The choice must not depend on arrival order. Otherwise two hosts that received the same entries would keep different
 * ones, their digests would differ, and each would forever send what the other refuses. Only an origin above the limit
 * has this list and pays for sorting.
 */
export class SortedKeys {
  readonly #keys: string[];

  constructor(keys: readonly string[]) {
    this.#keys = keys.toSorted(compareKeys);
  }

  get last(): string | undefined {
    return this.#keys.at(-1);
  }

  add(key: string): void {
    this.#keys.splice(this.#indexOf(key), 0, key);
  }

  delete(key: string): void {
    const at = this.#indexOf(key);
    if (this.#keys[at] === key) this.#keys.splice(at, 1);
  }

  #indexOf(key: string): number {
    let [low, high] = [0, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] ?? "") < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Compares by UTF-16 code units, like `<`, so that the order does not depend on the host's locale. */
function compareKeys(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
