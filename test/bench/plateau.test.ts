import { expect, test } from "vitest";
import { growthPerName } from "./plateau.ts";

const series = (...parts: ((names: number) => number)[]) =>
  Array.from({ length: 200 }, (_, index) => 100 * (index + 1)).map((names) => ({
    names,
    bytes: Object.fromEntries(parts.map((bytesAt, part) => [part, bytesAt(names)])),
  }));
const sawtooth = (names: number) => (names % 1_500) * 1_000;

test("reports no growth for a bounded list that fills up early and a rotating log", () => {
  expect(growthPerName(series((names) => 500 * Math.min(names, 10_000) + sawtooth(names)))).toBe(0);
});

test("measures a leak despite a rotating log", () => {
  expect(growthPerName(series((names) => 300 * names + sawtooth(names)))).toBeCloseTo(300, 0);
});

test("two logs that rotate at different times neither show growth nor hide a leak", () => {
  const slower = (names: number) => (names % 2_000) * 1_000;
  expect(growthPerName(series(sawtooth, slower))).toBe(0);
  expect(growthPerName(series(sawtooth, slower, (names) => 150 * names))).toBeCloseTo(150, 0);
});

test("throws if there are too few samples", () => {
  expect(() => growthPerName([{ names: 20_000, bytes: { all: 1 } }])).toThrow("too few samples");
});
