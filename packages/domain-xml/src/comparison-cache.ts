/**
 * Most convergence runs see the same XML as the previous one, so comparisons are memoized. Identical string objects
 * compare in constant time, so a hit costs almost nothing if the caller keeps its strings.
 */

interface CacheEntry {
  readonly texts: readonly string[];
  readonly result: unknown;
}

/** There is one entry per key, so the cache grows with the number of guests and not with time. */
export class ComparisonCache {
  readonly #entries = new Map<string, CacheEntry>();

  memoize<Result>(key: string, texts: readonly string[], compute: () => Result): Result {
    const entry = this.#entries.get(key);
    if (entry !== undefined && sameTexts(entry.texts, texts)) return entry.result as Result;
    const result = compute();
    this.#entries.set(key, { texts, result });
    return result;
  }

  retain(isWanted: (key: string) => boolean): void {
    for (const key of this.#entries.keys()) {
      if (!isWanted(key)) this.#entries.delete(key);
    }
  }

  get size(): number {
    return this.#entries.size;
  }
}

function sameTexts(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, index) => text === right[index]);
}
