import { describe, expect, test } from "vitest";
import { isDue, isOverdue, overdueMs, scratchReserve, slotOf, verificationMs } from "../../src/backups/schedule.ts";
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

  test("verifies each backup at once, and then weekly", () => {
    const checked = (day: number) => backup(1, undefined, { check: { version: 1, atMs: timeOf(day) } });
    const times = [backup(1), checked(1), checked(30)].map((each) => verificationMs(each, timeOf(2)));
    expect(times).toEqual([0, timeOf(8), 0]);
  });

  test("counts a short period from the daily time, and derives from it when a backup is overdue", () => {
    const slots = [4 * hourMs, 24 * hourMs].map((periodMs) => slotOf(timeOf(1), periodMs, timeOf(1) + 9 * hourMs));
    expect(slots).toEqual([timeOf(1) + 8 * hourMs, timeOf(1)]);
    expect([0.25, 4, 24].map((hours) => overdueMs(hours * hourMs) / hourMs)).toEqual([1.25, 6, 36]);
  });

  test("reserves scratch space for three seconds of writes, but hardly more than the disks can still take", () => {
    const mib = 2 ** 20;
    expect(scratchReserve(2 ** 40, 100 * mib)).toBe(812 * mib);
    expect(scratchReserve(100 * mib, 100 * mib)).toBe(165 * mib);
  });
});
