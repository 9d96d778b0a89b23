import { expect, test } from "vitest";
import { progressEstimator } from "../../src/jobs/engine/progress-estimate.ts";

test("the remaining time follows from the pace of the current activity, once that has taken 5 s", () => {
  let nowMs = 0;
  const estimate = progressEstimator(() => nowMs);
  const leftAt = (seconds: number, fraction: number, activity: string) => {
    nowMs = 1000 * seconds;
    return estimate(fraction, activity).secondsLeft;
  };
  expect([leftAt(0, 0, "zeroing"), leftAt(4, 0.1, "zeroing"), leftAt(10, 0.25, "zeroing")]).toEqual([
    undefined,
    undefined,
    30,
  ]);
  expect([leftAt(40, 0.5, "copying"), leftAt(50, 0.5, "copying"), leftAt(60, 0.75, "copying")]).toEqual([
    undefined,
    undefined,
    20,
  ]);
});
