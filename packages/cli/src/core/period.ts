import { CliError } from "./cli-error.ts";

/** Duration units and their lengths in seconds. Months and years are not supported, because their lengths vary. */
const units: readonly (readonly [words: RegExp, seconds: number])[] = [
  [/^(s|secs?|seconds?)$/, 1],
  [/^(m|mins?|minutes?)$/, 60],
  [/^(h|hrs?|hours?)$/, 3_600],
  [/^(d|days?)$/, 86_400],
  [/^(w|weeks?)$/, 604_800],
];

/** Parses `90s`, `10m`, `1h30m`, `1.5 hours`, `2 days` or `1w` into seconds. @throws CliError USAGE */
export function parsePeriod(option: string, text: string): number {
  const seconds = secondsIn(text);
  if (seconds !== undefined) return seconds;
  throw new CliError("USAGE", `${option}: "${text}" is not a duration such as 30s, 10m, 1h, 2d or 1w`);
}

/** Returns undefined unless the whole string consists of numbers with units. */
function secondsIn(text: string): number | undefined {
  const words = text.trim().toLowerCase();
  const parts = [...words.matchAll(/(\d+(?:[.,]\d+)?)\s*([a-z]+)(?:\s*(?:,|and)\s*|\s*)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== words) return undefined;
  let sum = 0;
  for (const [, count = "", word = ""] of parts) {
    const unit = units.find(([known]) => known.test(word));
    if (unit === undefined) return undefined;
    sum += Number(count.replace(",", ".")) * unit[1];
  }
  return Math.round(sum);
}

/**
 * Parses a past time into milliseconds since 1970. Like journalctl, it accepts a duration before now, `now`, `today`,
 * `yesterday`, a date, a time of day, or both. The local time zone applies unless the string names one.
 *
 * @throws CliError USAGE
 */
export function parseTime(option: string, text: string, nowMs: number): number {
  const words = text.trim().toLowerCase();
  const seconds = secondsIn(words.replace(/^-/, "").replace(/\s+ago$/, ""));
  if (seconds !== undefined) return nowMs - seconds * 1_000;
  const timeMs = namedTime(words, nowMs) ?? dateAndTime(text.trim(), nowMs);
  if (timeMs !== undefined) return timeMs;
  throw new CliError(
    "USAGE",
    `${option}: "${text}" is not a time such as 10m, 2d, yesterday, 14:30, 2026-12-01 or "2026-12-01 14:30"`,
  );
}

/** Returns milliseconds since 1970. A time of day that has already passed means tomorrow. @throws CliError USAGE */
export function parseEnd(option: string, text: string, nowMs: number): number {
  const tomorrow = new Date(nowMs);
  tomorrow.setDate(tomorrow.getDate() + 1);
  const timeMs = [nowMs, tomorrow.getTime()].map((day) => dateAndTime(text.trim(), day) ?? 0).find((ms) => ms > nowMs);
  if (timeMs !== undefined) return timeMs;
  throw new CliError("USAGE", `${option}: "${text}" is not a future time such as 04:00 or "2026-12-01 04:00"`);
}

function namedTime(words: string, nowMs: number): number | undefined {
  if (words === "now") return nowMs;
  const midnight = new Date(nowMs);
  midnight.setHours(0, 0, 0, 0);
  if (words === "yesterday") midnight.setDate(midnight.getDate() - 1);
  return words === "today" || words === "yesterday" ? midnight.getTime() : undefined;
}

/** Parses `2026-12-01`, `14:30`, `2026-12-01 14:30:05`, `2026-12-01T14:30Z` or `@1764547200`. */
function dateAndTime(text: string, nowMs: number): number | undefined {
  const epoch = /^@(\d{1,12})$/.exec(text)?.[1];
  if (epoch !== undefined) return Number(epoch) * 1_000;
  const match = /^(\d{4})-(\d\d)-(\d\d)(?:[T ](.+))?$/i.exec(text);
  const clock = /^(\d\d?):(\d\d)(?::(\d\d))?(?:\.\d+)?\s*(z|utc|[-+]\d\d:?\d\d)?$/i.exec(
    match === null ? text : (match[4] ?? "0:00"),
  );
  if (clock === null) return undefined;
  const [, hour, minute, second = "0", zone] = clock;
  const now = new Date(nowMs);
  const [year, month, day] =
    match === null ? [now.getFullYear(), now.getMonth() + 1, now.getDate()] : match.slice(1, 4).map(Number);
  const parts = [year ?? 0, (month ?? 0) - 1, day ?? 0, Number(hour), Number(minute), Number(second)] as const;
  const inGmt = Date.UTC(...parts);
  // `Date` would silently turn February 31 into a day in March.
  const isOnCalendar = new Date(inGmt).getUTCMonth() === parts[1] && (month ?? 0) >= 1;
  if (!isOnCalendar || Number(hour) > 23 || Number(minute) > 59) return undefined;
  if (zone === undefined) return new Date(...parts).getTime();
  const [, sign = "+", hours = "0", minutes = "0"] = /^([-+])(\d\d):?(\d\d)$/.exec(zone) ?? [];
  return inGmt - (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
