import { afterEach, expect, test, vi } from "vitest";
import { lastSlotMs } from "../../../src/commands/backups/daily-slot.ts";

afterEach(() => vi.unstubAllEnvs());

test.each([
  ["Europe/Berlin", "2027-03-27T12:00Z", ["2027-03-27T01:00", "2027-03-28T01:00", "2027-03-29T00:00"]],
  ["America/New_York", "2027-03-13T12:00Z", ["2027-03-13T07:00", "2027-03-14T07:00", "2027-03-15T06:00"]],
  ["Europe/Berlin", "2027-10-30T12:00Z", ["2027-10-30T00:00", "2027-10-31T00:00", "2027-11-01T01:00"]],
])("in %s, the backups of 02:00 begin once a night while the clocks change after %s", (zone, first, slots) => {
  vi.stubEnv("TZ", zone);
  const times = Array.from({ length: 4 * 48 }, (_, quarter) => Date.parse(first) + quarter * 900_000);
  const found = new Set(times.map((nowMs) => new Date(lastSlotMs("02:00", nowMs)).toISOString().slice(0, 16)));
  expect([...found]).toEqual(slots);
});
