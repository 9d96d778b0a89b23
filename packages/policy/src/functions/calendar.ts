/** The calculations start each year on March 1, so that the leap day comes last. */
import type { BrokenDownTime } from "../hard-classes/host-facts.ts";

export const daySeconds = 86_400;

/** Converts a GMT date to Unix time. Out-of-range months and days carry over, as in C's `mktime`. */
export function secondsOf(date: Omit<BrokenDownTime, "weekday">): number {
  const months = date.year * 12 + date.month - 1;
  const days = daysBefore(Math.floor(months / 12), (months % 12) + 1) + date.day - 1;
  return days * daySeconds + date.hour * 3600 + date.minute * 60 + date.second;
}

function daysBefore(year: number, month: number): number {
  const marchYear = month > 2 ? year : year - 1;
  const era = Math.floor(marchYear / 400);
  const yearOfEra = marchYear - era * 400;
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5);
  const dayOfEra = yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * 146_097 + dayOfEra - 719_468;
}

export function dateOf(epochSeconds: number): BrokenDownTime {
  const days = Math.floor(epochSeconds / daySeconds);
  const rest = epochSeconds - days * daySeconds;
  const shifted = days + 719_468;
  const era = Math.floor(shifted / 146_097);
  const dayOfEra = shifted - era * 146_097;
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1460) + Math.floor(dayOfEra / 36_524) - Math.floor(dayOfEra / 146_096)) / 365,
  );
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const marchMonth = Math.floor((5 * dayOfYear + 2) / 153);
  const month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9;
  return {
    year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
    month,
    day: dayOfYear - Math.floor((153 * marchMonth + 2) / 5) + 1,
    weekday: (((days + 4) % 7) + 7) % 7,
    hour: Math.floor(rest / 3600),
    minute: Math.floor((rest % 3600) / 60),
    second: rest % 60,
  };
}

/** Day of the year, from 0. */
export function dayOfYear(date: BrokenDownTime): number {
  const start = secondsOf({ year: date.year, month: 1, day: 1, hour: 0, minute: 0, second: 0 });
  return Math.floor((secondsOf(date) - start) / daySeconds);
}
