/** Implements `strftime` for the C locale. Unknown conversion specifiers stay as written. */
import type { BrokenDownTime } from "../hard-classes/host-facts.ts";
import { dateOf, dayOfYear } from "./calendar.ts";

const weekdays = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const months = "January February March April May June July August September October November December".split(" ");

/** The time that a conversion specifier formats. */
interface Moment extends BrokenDownTime {
  readonly epochSeconds: number;
  readonly aheadSeconds: number;
}

/** @param aheadSeconds offset of the displayed time zone from GMT */
export function dateText(format: string, epochSeconds: number, aheadSeconds: number): string {
  const moment = { ...dateOf(epochSeconds + aheadSeconds), epochSeconds, aheadSeconds };
  return fill(format, moment);
}

function fill(format: string, moment: Moment): string {
  return format.replace(/%[-_0^#]?([a-zA-Z%])/g, (whole, letter: string) => letters[letter]?.(moment) ?? whole);
}

function padded(value: number, width = 2, by = "0"): string {
  return String(value).padStart(width, by);
}

const twelve = ({ hour }: Moment) => ((hour + 11) % 12) + 1;

/** An ISO 8601 week belongs to the year that contains its Thursday. */
function isoWeek(moment: Moment): { readonly year: number; readonly week: number } {
  const fromMonday = (moment.weekday + 6) % 7;
  const thursday = dateOf(moment.epochSeconds + moment.aheadSeconds + (3 - fromMonday) * 86_400);
  return { year: thursday.year, week: Math.floor(dayOfYear(thursday) / 7) + 1 };
}

const letters: Readonly<Record<string, (moment: Moment) => string>> = {
  "%": () => "%",
  a: ({ weekday }) => (weekdays[weekday] ?? "").slice(0, 3),
  A: ({ weekday }) => weekdays[weekday] ?? "",
  b: ({ month }) => (months[month - 1] ?? "").slice(0, 3),
  B: ({ month }) => months[month - 1] ?? "",
  c: (moment) => fill("%a %b %e %H:%M:%S %Y", moment),
  C: ({ year }) => padded(Math.floor(year / 100)),
  d: ({ day }) => padded(day),
  D: (moment) => fill("%m/%d/%y", moment),
  e: ({ day }) => padded(day, 2, " "),
  F: (moment) => fill("%Y-%m-%d", moment),
  g: (moment) => padded(isoWeek(moment).year % 100),
  G: (moment) => String(isoWeek(moment).year),
  h: (moment) => fill("%b", moment),
  H: ({ hour }) => padded(hour),
  I: (moment) => padded(twelve(moment)),
  j: (moment) => padded(dayOfYear(moment) + 1, 3),
  k: ({ hour }) => padded(hour, 2, " "),
  l: (moment) => padded(twelve(moment), 2, " "),
  m: ({ month }) => padded(month),
  M: ({ minute }) => padded(minute),
  n: () => "\n",
  p: ({ hour }) => (hour < 12 ? "AM" : "PM"),
  P: ({ hour }) => (hour < 12 ? "am" : "pm"),
  r: (moment) => fill("%I:%M:%S %p", moment),
  R: (moment) => fill("%H:%M", moment),
  s: ({ epochSeconds }) => String(epochSeconds),
  S: ({ second }) => padded(second),
  t: () => "\t",
  T: (moment) => fill("%H:%M:%S", moment),
  u: ({ weekday }) => String(weekday === 0 ? 7 : weekday),
  U: (moment) => padded(Math.floor((dayOfYear(moment) + 7 - moment.weekday) / 7)),
  V: (moment) => padded(isoWeek(moment).week),
  w: ({ weekday }) => String(weekday),
  W: (moment) => padded(Math.floor((dayOfYear(moment) + 7 - ((moment.weekday + 6) % 7)) / 7)),
  x: (moment) => fill("%m/%d/%y", moment),
  X: (moment) => fill("%H:%M:%S", moment),
  y: ({ year }) => padded(year % 100),
  Y: ({ year }) => String(year),
  z: ({ aheadSeconds }) => {
    const minutes = Math.abs(Math.round(aheadSeconds / 60));
    return `${aheadSeconds < 0 ? "-" : "+"}${padded(Math.floor(minutes / 60))}${padded(minutes % 60)}`;
  },
  Z: (moment) => (moment.aheadSeconds === 0 ? "GMT" : fill("%z", moment)),
};
