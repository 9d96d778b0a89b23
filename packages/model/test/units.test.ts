import { expect, test } from "vitest";
import { formatDuration, formatSize, type SizeStyle } from "../src/units.ts";

test.each<[number, SizeStyle, string]>([
  [1536, {}, "1.5 KiB"],
  [700.6 * 2 ** 20, { unitMin: "MiB" }, "701 MiB"],
  [2 ** 41, { unitMax: "GiB" }, "2048 GiB"],
  [2 ** 24 + 1, { round: Math.ceil }, "16.1 MiB"],
  [2 ** 31 - 1, { unitMin: "MiB", unitMax: "MiB", round: Math.floor }, "2047 MiB"],
])("%d bytes in the style %o are %s", (bytes, style, text) => {
  expect(formatSize(bytes, style)).toBe(text);
});

test.each([
  [-1, "0 s"],
  [59.6, "1 min"],
  [3_599, "59 min"],
  [172_799, "47 h"],
  [172_800, "2 days"],
])("%d seconds are roughly %s", (seconds, text) => {
  expect(formatDuration(seconds, "rough")).toBe(text);
});
