import { expect, test } from "vitest";
import { lostWrites } from "./lost-writes.ts";

const disk = (...boots: [string, number, number][]) => ({
  boots: boots.map(([host, first, last]) => ({ host, first, last })),
  faults: [],
});

test("a guest that went on from its earlier image has lost nothing", () => {
  expect(lostWrites(disk(["h1", 1, 89]), disk(["h1", 1, 266], ["h2", 267, 300]))).toEqual([]);
});

test("a boot from the base image loses the overlay's writes, however many follow", () => {
  expect(lostWrites(disk(["h1", 1, 266]), disk(["h1", 1, 89], ["h2", 90, 900]))).toEqual([
    "writes 90 to 266 by h1 are not on the disk that it uses now",
  ]);
});

test("a boot from a stale copy is found after the guest is back on its own disk", () => {
  expect(lostWrites(disk(["h1", 1, 50], ["h2", 51, 70]), disk(["h1", 1, 80], ["h3", 81, 99]))).toEqual([
    "writes 51 to 70 by h2 are not on the disk that it uses now",
  ]);
});
