import { expect, test } from "vitest";
import { lostWrites } from "./lost-writes.ts";

const disk = (...boots: [string, number, number][]) => ({
  boots: boots.map(([host, first, last]) => ({ host, first, last })),
  faults: [],
});

test("reports no lost writes if the current image continues the earlier one", () => {
  expect(lostWrites(disk(["h1", 1, 89]), disk(["h1", 1, 266], ["h2", 267, 300]))).toEqual([]);
});

test("reports the overlay's writes as lost after a boot from the base image, even if more writes follow", () => {
  expect(lostWrites(disk(["h1", 1, 266]), disk(["h1", 1, 89], ["h2", 90, 900]))).toEqual([
    "writes 90 to 266 by h1 are not on the disk that it uses now",
  ]);
});

test("detects a boot from a stale copy after the guest has returned to its own disk", () => {
  expect(lostWrites(disk(["h1", 1, 50], ["h2", 51, 70]), disk(["h1", 1, 80], ["h3", 81, 99]))).toEqual([
    "writes 51 to 70 by h2 are not on the disk that it uses now",
  ]);
});
