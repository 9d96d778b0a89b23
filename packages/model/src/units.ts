/** Tables show rounded values; JSON has the exact integers in fields that end in `_bytes` or `_seconds`. */

const binaryUnits = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

export interface SizeStyle {
  /** The smallest unit has no decimal, and the others have at most one. */
  readonly unitMin?: (typeof binaryUnits)[number];
  readonly unitMax?: (typeof binaryUnits)[number];
  readonly round?: (value: number) => number;
}

/** Formats an IEC size for a sentence: `64 MiB`, `1.5 GiB`. */
export function formatSize(
  bytes: number,
  { unitMin = "B", unitMax = "PiB", round = Math.round }: SizeStyle = {},
): string {
  const [first, last] = [binaryUnits.indexOf(unitMin), binaryUnits.indexOf(unitMax)];
  let unit = first;
  // From 1023.95 the value would round to 1024.0, so use the next unit.
  while (Math.abs(bytes) / 1024 ** unit >= 1023.95 && unit < last) unit += 1;
  const steps = unit === first ? 1 : 10;
  return `${round((bytes * steps) / 1024 ** unit) / steps} ${binaryUnits[unit]}`;
}

/** Formats a size for a table, where it must stay one word: `64MiB`, `1.5GiB`. */
export function formatBytes(bytes: number): string {
  return formatSize(bytes).replace(" ", "");
}

const durationStyles = {
  /** At most two units: `42s`, `3m10s`, `2h5m`, `3d4h`. */
  compact: { units: ["d", "h", "m", "s"], unitsMax: 2, daysMin: 1, round: Math.floor },
  /** One unit: `42 s`, `3 min`, `47 h`, `3 days`. */
  rough: { units: [" days", " h", " min", " s"], unitsMax: 1, daysMin: 2, round: Math.round },
} as const;

export function formatDuration(seconds: number, style: keyof typeof durationStyles = "compact"): string {
  const { units, unitsMax, daysMin, round } = durationStyles[style];
  const total = Math.max(0, round(seconds));
  const days = total < daysMin * 86_400 ? 0 : Math.floor(total / 86_400);
  const counts = [days, Math.floor(total / 3_600) - days * 24, Math.floor(total / 60) % 60, total % 60];
  const first = counts.findIndex((count) => count > 0);
  if (first === -1) return `0${units[3]}`;
  return counts
    .map((count, index) => (count > 0 ? `${count}${units[index]}` : ""))
    .slice(first, first + unitsMax)
    .join("");
}

export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
