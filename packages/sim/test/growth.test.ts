import { expect, test } from "vitest";
import { grow } from "../src/measure/growth.ts";

test("twenty hosts take 400 guests at once, and those of two lost hosts, evenly and without outbidding each other", () => {
  const { promised, rackLost, violations } = grow(20, 400);
  expect(violations).toEqual([]);
  for (const { ms, asked, fullest, paused } of [promised, rackLost]) {
    expect(ms).toBeLessThan(7_000);
    expect(asked).toBeLessThan(2.1);
    expect(fullest).toBeLessThan(1.15);
    expect(paused).toBe(0);
  }
});
