/**
 * A running hash of all events of a run, in order. Two runs of one seed must end with the same hash, with or without a
 * log, which the test suite checks. It uses two 32-bit lanes with murmur-style mixing, and caches the hashes of names.
 */
export class TraceHash {
  #low = 0x2f0b4c47;
  #high = 0x6b43a9b5;
  #names = new Map<string, number>();

  add(value: number): void {
    const word = Math.imul(value | 0, 0xcc9e2d51);
    this.#low = (Math.imul(this.#low ^ ((word << 15) | (word >>> 17)), 5) + 0xe6546b64) | 0;
    this.#high = (Math.imul(this.#high ^ word ^ (this.#low >>> 7), 0x1b873593) + 0x27d4eb2f) | 0;
  }

  /** Mixes in a virtual time, including its fraction of a millisecond. */
  addTime(atMs: number): void {
    this.add(Math.floor(atMs));
    this.add(Math.floor((atMs % 1) * 1e6));
  }

  addName(name: string): void {
    let hash = this.#names.get(name);
    if (hash === undefined) {
      hash = 0x811c9dc5;
      for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193);
      this.#names.set(name, hash);
    }
    this.add(hash);
  }

  digest(): string {
    return hex(this.#low) + hex(this.#high);
  }
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, "0");
}
