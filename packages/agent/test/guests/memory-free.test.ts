import { expect, test } from "vitest";
import { memoryForGuestsKib, SteadyMemory } from "../../src/guests/memory-free.ts";

test.each([
  [1, 0.75],
  [8, 7],
  [64, 60],
])("a host of %d GiB has %d GiB for guests", (total, forGuests) => {
  expect(memoryForGuestsKib(1, total * 2 ** 20)).toBe(forGuests * 2 ** 20);
});

test("reports a small change of ample free memory within a minute, and the same change of scarce memory immediately", () => {
  const memory = new SteadyMemory();
  const reported = (gib: number, second: number) => memory.steadied(gib * 2 ** 20, second * 1000) / 2 ** 20;
  expect([reported(100, 0), reported(98, 1), reported(98, 60), reported(10, 61), reported(8, 62)]).toEqual([
    100, 100, 98, 10, 8,
  ]);
});
