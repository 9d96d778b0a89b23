export interface SoakSample {
  readonly names: number;
  /** Size of each component, such as the event log or the database. Components grow and shrink independently. */
  readonly bytes: Readonly<Record<string, number>>;
}

/** Fraction of the run in which the agent's bounded lists fill up. The last is that of 10,000 former guest names. */
export const warmUp = 0.55;

/**
 * Returns the growth in bytes per additional guest name. The samples after the warm-up are split into two halves whose
 * minima are compared, because logs and databases grow and shrink in a sawtooth. The minimum is taken per component,
 * because two sawtooths are seldom low at the same time.
 */
export function growthPerName(samples: readonly SoakSample[]): number {
  const total = samples.at(-1)?.names ?? 0;
  const span = (total * (1 - warmUp)) / 2;
  const lowest = (from: number) => {
    const half = samples.filter(({ names }) => names > from && names <= from + span).map(({ bytes }) => bytes);
    if (half.length === 0) throw new RangeError("too few samples to judge a plateau");
    const parts = [...new Set(half.flatMap(Object.keys))];
    return sum(parts.map((part) => Math.min(...half.map((bytes) => bytes[part] ?? 0))));
  };
  return (lowest(total - span) - lowest(total - 2 * span)) / span;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
