export interface SoakSample {
  /** Guest names used so far. */
  readonly names: number;
  /** By part. Parts grow and shrink independently, as the event log and the database do. */
  readonly bytes: Readonly<Record<string, number>>;
}

/** The agent's bounded lists are full by then: 10,000 former names are the last. */
export const warmUp = 0.55;

/**
 * Bytes of growth for each further name. The samples after the warm-up are split into two halves, and their minima are compared,
 * because logs and databases grow and shrink in a sawtooth. Each part has its own minimum: two sawtooths are seldom low together.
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
