import { expect, test } from "vitest";
import { memoryForGuestsKib } from "../../src/guests/memory-free.ts";

test.each([
  [1, 0.75],
  [8, 7],
  [64, 60],
])("a host of %d GiB has %d GiB for guests", (total, forGuests) => {
  expect(memoryForGuestsKib(1, total * 2 ** 20)).toBe(forGuests * 2 ** 20);
});
