import type { SourcePosition } from "@berth/model";

/** Lists multiply, bundles recurse and strings double, so every loop has a budget. Exceeding it is a diagnostic. */
export const evaluationLimits = {
  /** Promise evaluations. 10,000 guests take 10,000 steps by iteration, or 100,000 with one bundle call each. */
  steps: 3_000_000,
  /** Iterations of one promise: ten times the number of guests in the largest supported fleet. */
  iterationsPerPromise: 100_000,
  /** Steps for promises that apply only to other hosts. Guests beyond this limit stay unknown to this host. */
  speculativeSteps: 300_000,
  speculativeDepth: 8,
  /** Characters that expansion and functions may produce. 10,000 guests with 4 KiB of XML each take 40 million. */
  expandedCharacters: 192 * 1024 * 1024,
  /** Length of one expanded string, far above that of any domain XML. */
  textLength: 8 * 1024 * 1024,
  /** Depth of variable references within the values of other variables. */
  referenceDepth: 50,
  bundleDepth: 64,
  inheritDepth: 16,
  callDepth: 32,
  files: 1000,
} as const;

/** Steps between progress callbacks, which amounts to a few milliseconds of work. */
const progressIntervalSteps = 500;

export class EvaluationBudget {
  #steps: number;
  #characters: number = evaluationLimits.expandedCharacters;

  stoppedAt: SourcePosition | undefined;

  onProgress: (() => void) | undefined;
  #stepsSinceProgress = 0;

  constructor(steps: number = evaluationLimits.steps) {
    this.#steps = steps;
  }

  /** @returns false if the budget is exhausted */
  takeSteps(count: number): boolean {
    this.#steps -= count;
    this.#stepsSinceProgress += count;
    if (this.#stepsSinceProgress >= progressIntervalSteps) {
      this.#stepsSinceProgress = 0;
      this.onProgress?.();
    }
    return !this.exhausted;
  }

  takeCharacters(count: number): boolean {
    this.#characters -= count;
    return this.#characters >= 0;
  }

  exhaust(): void {
    this.#steps = -1;
  }

  get exhausted(): boolean {
    return this.#steps < 0 || this.#characters < 0;
  }
}
