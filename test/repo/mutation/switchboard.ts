/** The global `mutation` of instrumented code. It switches one mutant on, and counts where each would have mattered. */
export class Switchboard {
  readonly #active: number | undefined;
  #hits: Record<number, number> = {};

  constructor(active: number | undefined) {
    this.#active = active;
  }

  isOn(id: number): boolean {
    this.#hits[id] = (this.#hits[id] ?? 0) + 1;
    return id === this.#active;
  }

  /** A changed boundary matters only for equal operands, so no others count as a hit. */
  compare(id: number, operator: string, left: number, right: number): boolean {
    if (left <= right && left >= right) return operator.endsWith("=") !== this.isOn(id);
    return operator.startsWith("<") ? left < right : left > right;
  }

  takeHits(): Readonly<Record<number, number>> {
    const hits = this.#hits;
    this.#hits = {};
    return hits;
  }
}
