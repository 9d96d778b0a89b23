import type { BrokenDownTime } from "./host-facts.ts";

const weekdays = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"] as const;
const months = [
  "January",
  "February",
  "March",
  "April",
  "May",
  "June",
  "July",
  "August",
  "September",
  "October",
  "November",
  "December",
] as const;
const shifts = ["Night", "Morning", "Afternoon", "Evening"] as const;

export function monthName(month: number): string {
  return months[month - 1] ?? "January";
}

export function weekdayName(weekday: number): string {
  return weekdays[weekday] ?? "Sunday";
}

/** As in CFEngine, the last range of an hour is `Min55_00`, and `Lcycle_n` is the year modulo 3. */
export function timeClasses(time: BrokenDownTime): string[] {
  const hour = `Hr${pad(time.hour)}`;
  const quarter = `Q${Math.floor(time.minute / 15) + 1}`;
  const rangeStart = Math.floor(time.minute / 5) * 5;
  return [
    weekdayName(time.weekday),
    `Day${time.day}`,
    monthName(time.month),
    `Yr${time.year}`,
    `Lcycle_${time.year % 3}`,
    hour,
    `Hr${time.hour}`,
    quarter,
    `${hour}_${quarter}`,
    `Min${pad(time.minute)}`,
    `Min${pad(rangeStart)}_${pad((rangeStart + 5) % 60)}`,
    shifts[Math.floor(time.hour / 6)] ?? "Night",
  ];
}

function pad(value: number): string {
  return value.toString().padStart(2, "0");
}
