import { expect, test } from "vitest";
import { growthPerName } from "./plateau.ts";

const series = (bytesAt: (names: number) => number) =>
  Array.from({ length: 200 }, (_, index) => ({ names: 100 * (index + 1), bytes: bytesAt(100 * (index + 1)) }));
const sawtooth = (names: number) => (names % 1_500) * 1_000;

test("a list that fills up early and a log that rotates are a plateau", () => {
  expect(growthPerName(series((names) => 500 * Math.min(names, 10_000) + sawtooth(names)))).toBe(0);
});

test("a leak is measured through the rotation of a log", () => {
  expect(growthPerName(series((names) => 300 * names + sawtooth(names)))).toBeCloseTo(300, 0);
});

test("too few samples are no verdict", () => {
  expect(() => growthPerName([{ names: 20_000, bytes: 1 }])).toThrow("too few samples");
});
