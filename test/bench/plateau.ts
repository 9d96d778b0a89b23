export interface SoakSample {
  /** Guest names used so far. */
  readonly names: number;
  readonly bytes: number;
}

/** The agent's bounded lists are full by then: 10,000 former names are the last. */
const warmUp = 0.55;

/**
 * Bytes of growth for each further name. The samples after the warm-up are split into two halves, and their minima are compared,
 * because logs and databases grow and shrink in a sawtooth.
 */
export function growthPerName(samples: readonly SoakSample[]): number {
  const total = samples.at(-1)?.names ?? 0;
  const span = (total * (1 - warmUp)) / 2;
  const lowest = (from: number) =>
    Math.min(...samples.filter(({ names }) => names > from && names <= from + span).map(({ bytes }) => bytes));
  const growth = (lowest(total - span) - lowest(total - 2 * span)) / span;
  if (!Number.isFinite(growth)) throw new RangeError("too few samples to judge a plateau");
  return growth;
}
