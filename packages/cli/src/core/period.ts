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

/** A time as it was typed: a day, a minute, a second or a moment. `lastMs` is its last millisecond. */
interface Span {
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * Parses a past time into milliseconds since 1970. Like journalctl, it accepts a duration before now, `now`, `today`,
 * `yesterday`, a date, a time of day, or both. The local time zone applies unless the string names one.
 *
 * @throws CliError USAGE
 */
export function parseTime(option: string, text: string, nowMs: number): number {
  return parseSpan(option, text, nowMs).firstMs;
}

/** The same for an upper limit, which includes the whole day, minute or second. @throws CliError USAGE */
export function parseLimit(option: string, text: string, nowMs: number): number {
  const { firstMs, lastMs } = parseSpan(option, text, nowMs);
  if (firstMs <= nowMs) return lastMs;
  throw new CliError("USAGE", `${option}: "${text}" is in the future`, {
    remedy: 'Name the day too, as in "yesterday 23:00" or "2026-12-01 23:00".',
  });
}

function parseSpan(option: string, text: string, nowMs: number): Span {
  const words = text.trim().toLowerCase();
  const seconds = words === "now" ? 0 : secondsIn(words.replace(/^-/, "").replace(/\s+ago$/, ""));
  const span = seconds === undefined ? dateAndTime(words, nowMs) : spanOf(nowMs - seconds * 1_000, 1);
  if (span !== undefined) return span;
  throw new CliError(
    "USAGE",
    `${option}: "${text}" is not a time such as 10m, 2d, yesterday, 14:30, 2026-12-01 or "2026-12-01 14:30"`,
  );
}

const spanOf = (firstMs: number, lengthMs: number): Span => ({ firstMs, lastMs: firstMs + lengthMs - 1 });

/** Returns milliseconds since 1970. A time of day that has already passed means tomorrow. @throws CliError USAGE */
export function parseEnd(option: string, text: string, nowMs: number): number {
  const tomorrow = new Date(nowMs);
  tomorrow.setDate(tomorrow.getDate() + 1);
  const days = /^\s*[a-z]/i.test(text) ? [nowMs] : [nowMs, tomorrow.getTime()];
  const timeMs = days.map((day) => dateAndTime(text.trim().toLowerCase(), day)?.firstMs ?? 0).find((ms) => ms > nowMs);
  if (timeMs !== undefined) return timeMs;
  throw new CliError("USAGE", `${option}: "${text}" is not a future time such as 04:00 or "2026-12-01 04:00"`);
}

/** Parses `2026-12-01`, `14:30`, `yesterday 14:30:05`, `2026-12-01t14:30z`, `20261201t143005z` or `@1764547200`. */
function dateAndTime(words: string, nowMs: number): Span | undefined {
  const epoch = /^@(\d{1,12})$/.exec(words)?.[1];
  if (epoch !== undefined) return spanOf(Number(epoch) * 1_000, 1_000);
  const text = words.replace(/^(\d{4})(\d\d)(\d\d)t(\d\d)(\d\d)(\d\d)z$/, "$1-$2-$3t$4:$5:$6z");
  const [, date, time = date === undefined ? text : undefined] =
    /^(\d{4}-\d\d-\d\d|today|yesterday)(?:[t ](.+))?$/.exec(text) ?? [];
  const clock = /^(\d\d?):(\d\d)(?::(\d\d))?(?:\.(\d+))?\s*(z|utc|[-+]\d\d:?\d\d)?$/.exec(time ?? "0:00");
  const day = dayOf(date, nowMs);
  if (clock === null || day === undefined) return undefined;
  const [, hour, minute, second, fraction = "", zone] = clock;
  if (Number(hour) > 23 || Number(minute) > 59) return undefined;
  // A day has 23 or 25 hours when the clocks change.
  if (time === undefined) return { firstMs: new Date(...day).getTime(), lastMs: new Date(...day, 24).getTime() - 1 };
  const parts = [
    ...day,
    Number(hour),
    Number(minute),
    Number(second ?? 0),
    Number(fraction.padEnd(3, "0").slice(0, 3)),
  ] as const;
  const [, sign = "+", hours = "0", minutes = "0"] = /^([-+])(\d\d):?(\d\d)$/.exec(zone ?? "") ?? [];
  const offsetMs = (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  const firstMs = zone === undefined ? new Date(...parts).getTime() : Date.UTC(...parts) - offsetMs;
  return spanOf(firstMs, second === undefined ? 60_000 : 10 ** Math.max(0, 3 - fraction.length));
}

/** Returns the year, the month from 0, and the day. Without a date, that is today. */
function dayOf(date: string | undefined, nowMs: number): readonly [number, number, number] | undefined {
  const now = new Date(nowMs);
  if (date === undefined || !/^\d/.test(date))
    return [now.getFullYear(), now.getMonth(), now.getDate() - Number(date === "yesterday")];
  const [year = 0, month = 0, day = 0] = date.split("-").map(Number);
  // `Date` would silently turn February 31 into a day in March.
  return new Date(Date.UTC(year, month - 1, day)).getUTCMonth() === month - 1 ? [year, month - 1, day] : undefined;
}
