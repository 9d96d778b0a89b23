import { describe, expect, test } from "vitest";
import { isDue, isOverdue, needsVerification, scratchReserve } from "../../src/backups/schedule.ts";
import { backup, hourMs, timeOf } from "./example-backups.ts";

describe("the schedule", () => {
  test("makes a backup due once per slot, from the first slot after the set-up on", () => {
    const due = (lastDay: number | undefined, sinceDay: number) =>
      isDue({ lastMs: lastDay && timeOf(lastDay), sinceMs: timeOf(sinceDay) }, timeOf(5), timeOf(5) + hourMs);
    expect([due(4, 1), due(5, 1), due(undefined, 4), due(undefined, 5), due(400, 1)]).toEqual([
      true,
      false,
      true,
      false,
      true,
    ]);
  });

  test("calls a backup overdue after 36 hours, also if its time is in the future", () => {
    const overdue = (lastMs: number, hours: number) => isOverdue({ lastMs, sinceMs: 0 }, timeOf(5) + hours * hourMs);
    expect([overdue(timeOf(5), 36), overdue(timeOf(5), 37), overdue(timeOf(400), 0)]).toEqual([false, true, true]);
  });

  test("verifies a first backup at once, and then weekly", () => {
    const checked = backup(1, undefined, { check: { version: 1, atMs: timeOf(1) } });
    expect(needsVerification([], timeOf(1))).toBe(false);
    expect(needsVerification([backup(1)], timeOf(1))).toBe(true);
    expect([7, 8].map((day) => needsVerification([checked, backup(2, 1)], timeOf(day)))).toEqual([false, true]);
  });

  test("reserves scratch space for three seconds of writes, but hardly more than the disks can still take", () => {
    const mib = 2 ** 20;
    expect(scratchReserve(2 ** 40, 100 * mib)).toBe(812 * mib);
    expect(scratchReserve(100 * mib, 100 * mib)).toBe(165 * mib);
  });
});
