import { Random } from "../support/random.ts";

/** Seeded by the run's seed and the episode number, so that each episode can be reproduced on its own. */
export class SeededChoice extends Random {
  constructor(seed: number, episode: number) {
    super(Math.imul(seed, 0x9e3779b1) ^ Math.imul(episode + 1, 0x85ebca6b));
  }

  between(minimum: number, maximum: number): number {
    return minimum + this.next() * (maximum - minimum);
  }

  of<T>(items: readonly T[]): T {
    return this.pick(items);
  }
}
