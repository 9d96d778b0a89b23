import { expect, test } from "vitest";
import { parseEnd, parseLimit, parsePeriod, parseTime } from "../../src/core/period.ts";

test("parseEnd picks the next occurrence of a time of day, and rejects a past date", () => {
  const at = (day: number, hour: number) => new Date(2026, 4, day, hour).getTime();
  expect(["23:00", "04:00"].map((text) => parseEnd("--until", text, at(31, 22)))).toEqual([at(31, 23), at(32, 4)]);
  expect(() => parseEnd("--until", "2026-05-31 04:00", at(31, 22))).toThrow("not a future time");
});

test.each([
  ["90s", 90],
  ["1h30m", 5_400],
  ["2 days", 172_800],
  ["1w", 604_800],
  ["1.5h", 5_400],
  ["1,5 Hours", 5_400],
  ["1 hour and 5 min", 3_900],
  ["0s", 0],
])("parses %s as a duration", (text, seconds) => {
  expect(parsePeriod("--ttl", text)).toBe(seconds);
});

test.each(["", "90", "soon", "1x", "-5m", "1h-", "h", "1 month"])("rejects %j as a duration", (text) => {
  expect(() => parsePeriod("--ttl", text)).toThrow(/^--ttl: .*1w$/);
});

const now = new Date(2026, 11, 21, 5, 0, 0);

test.each([
  ["10m", new Date(2026, 11, 21, 4, 50)],
  ["2 hours ago", new Date(2026, 11, 21, 3)],
  ["-1h", new Date(2026, 11, 21, 4)],
  ["now", now],
  ["today", new Date(2026, 11, 21)],
  ["Yesterday", new Date(2026, 11, 20)],
  ["2026-12-01", new Date(2026, 11, 1)],
  ["2026-12-01 14:30", new Date(2026, 11, 1, 14, 30)],
  ["04:30", new Date(2026, 11, 21, 4, 30)],
  ["2026-12-01T14:30:05Z", new Date(Date.UTC(2026, 11, 1, 14, 30, 5))],
  ["2026-12-01T14:30+02:00", new Date(Date.UTC(2026, 11, 1, 12, 30))],
  ["@1000", new Date(1_000_000)],
])("parses %s as a time", (text, expected) => {
  expect(new Date(parseTime("--since", text, now.getTime()))).toEqual(expected);
});

test.each(["", "2026-02-31", "2026-13-01", "25:00", "last week", "01/12/2026"])("rejects %j as a time", (text) => {
  expect(() => parseTime("--since", text, now.getTime())).toThrow(/--since: .*yesterday/);
});

test.each([
  ["yesterday", new Date(2026, 11, 20, 23, 59, 59, 999)],
  ["today", new Date(2026, 11, 21, 23, 59, 59, 999)],
  ["2026-12-01", new Date(2026, 11, 1, 23, 59, 59, 999)],
  ["yesterday 23:00", new Date(2026, 11, 20, 23, 0, 59, 999)],
  ["05:00", new Date(2026, 11, 21, 5, 0, 59, 999)],
  ["2026-12-01T14:30:05Z", new Date(Date.UTC(2026, 11, 1, 14, 30, 5, 999))],
  ["20261201T143005Z", new Date(Date.UTC(2026, 11, 1, 14, 30, 5, 999))],
  ["2026-12-01T14:30:05.2Z", new Date(Date.UTC(2026, 11, 1, 14, 30, 5, 299))],
  ["2026-12-01T14:30:05.234Z", new Date(Date.UTC(2026, 11, 1, 14, 30, 5, 234))],
  ["@1000", new Date(1_000_999)],
  ["2h", new Date(2026, 11, 21, 3)],
])("the upper limit %s includes its whole last unit", (text, expected) => {
  expect(new Date(parseLimit("--at", text, now.getTime()))).toEqual(expected);
});

test.each(["23:00", "2026-12-22"])("rejects %s as an upper limit, because it is in the future", (text) => {
  expect(() => parseLimit("--at", text, now.getTime())).toThrow("is in the future");
});
