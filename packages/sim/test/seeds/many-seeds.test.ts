import { expect, test } from "vitest";
import { seedsInOrder } from "../../src/seeds/many-seeds.ts";

test("a run of many seeds reorders them, and has each seed of its range once", () => {
  const range = Array.from({ length: 200 }, (_, index) => 5_000 + index);
  const seeds = seedsInOrder(5_000, 200, { mixed: true });
  expect(seeds).not.toEqual(range);
  expect(seeds.toSorted((a, b) => a - b)).toEqual(range);
});
