/** Implements `strftime` for the C locale. Unknown conversion specifiers stay as written. */
import type { BrokenDownTime } from "../hard-classes/host-facts.ts";
import { dateOf, dayOfYear } from "./calendar.ts";

const weekdays = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const months = "January February March April May June July August September October November December".split(" ");

interface ZonedTime extends BrokenDownTime {
  readonly epochSeconds: number;
  readonly aheadSeconds: number;
}

/** @param aheadSeconds offset of the displayed time zone from GMT */
export function dateText(format: string, epochSeconds: number, aheadSeconds: number): string {
  const time = { ...dateOf(epochSeconds + aheadSeconds), epochSeconds, aheadSeconds };
  return fill(format, time);
}

function fill(format: string, time: ZonedTime): string {
  return format.replace(/%[-_0^#]?([a-zA-Z%])/g, (whole, letter: string) => specifiers[letter]?.(time) ?? whole);
}

function padded(value: number, width = 2, by = "0"): string {
  return String(value).padStart(width, by);
}

const hour12 = ({ hour }: ZonedTime) => ((hour + 11) % 12) + 1;

/** An ISO 8601 week belongs to the year that contains its Thursday. */
function isoWeek(time: ZonedTime): { readonly year: number; readonly week: number } {
  const fromMonday = (time.weekday + 6) % 7;
  const thursday = dateOf(time.epochSeconds + time.aheadSeconds + (3 - fromMonday) * 86_400);
  return { year: thursday.year, week: Math.floor(dayOfYear(thursday) / 7) + 1 };
}

const specifiers: Readonly<Record<string, (time: ZonedTime) => string>> = {
  "%": () => "%",
  a: ({ weekday }) => (weekdays[weekday] ?? "").slice(0, 3),
  A: ({ weekday }) => weekdays[weekday] ?? "",
  b: ({ month }) => (months[month - 1] ?? "").slice(0, 3),
  B: ({ month }) => months[month - 1] ?? "",
  c: (time) => fill("%a %b %e %H:%M:%S %Y", time),
  C: ({ year }) => padded(Math.floor(year / 100)),
  d: ({ day }) => padded(day),
  D: (time) => fill("%m/%d/%y", time),
  e: ({ day }) => padded(day, 2, " "),
  F: (time) => fill("%Y-%m-%d", time),
  g: (time) => padded(isoWeek(time).year % 100),
  G: (time) => String(isoWeek(time).year),
  h: (time) => fill("%b", time),
  H: ({ hour }) => padded(hour),
  I: (time) => padded(hour12(time)),
  j: (time) => padded(dayOfYear(time) + 1, 3),
  k: ({ hour }) => padded(hour, 2, " "),
  l: (time) => padded(hour12(time), 2, " "),
  m: ({ month }) => padded(month),
  M: ({ minute }) => padded(minute),
  n: () => "\n",
  p: ({ hour }) => (hour < 12 ? "AM" : "PM"),
  P: ({ hour }) => (hour < 12 ? "am" : "pm"),
  r: (time) => fill("%I:%M:%S %p", time),
  R: (time) => fill("%H:%M", time),
  s: ({ epochSeconds }) => String(epochSeconds),
  S: ({ second }) => padded(second),
  t: () => "\t",
  T: (time) => fill("%H:%M:%S", time),
  u: ({ weekday }) => String(weekday === 0 ? 7 : weekday),
  U: (time) => padded(Math.floor((dayOfYear(time) + 7 - time.weekday) / 7)),
  V: (time) => padded(isoWeek(time).week),
  w: ({ weekday }) => String(weekday),
  W: (time) => padded(Math.floor((dayOfYear(time) + 7 - ((time.weekday + 6) % 7)) / 7)),
  x: (time) => fill("%m/%d/%y", time),
  X: (time) => fill("%H:%M:%S", time),
  y: ({ year }) => padded(year % 100),
  Y: ({ year }) => String(year),
  z: ({ aheadSeconds }) => {
    const minutes = Math.abs(Math.round(aheadSeconds / 60));
    return `${aheadSeconds < 0 ? "-" : "+"}${padded(Math.floor(minutes / 60))}${padded(minutes % 60)}`;
  },
  Z: (time) => (time.aheadSeconds === 0 ? "GMT" : fill("%z", time)),
};
