import { expect, test } from "vitest";
import { powerOffMs, withReading } from "../../src/base/shutdown-time.ts";

const askedMs = 1_000_000;
const seen = (changedSeconds: number, readSeconds: number) => ({
  bytes: 1,
  changedMs: askedMs + changedSeconds * 1_000,
  readMs: askedMs + readSeconds * 1_000,
});

test.each([
  ["has no write counter", undefined, 60],
  ["has been quiet since the request", seen(0, 60), 60],
  ["has not been read since its time was up", seen(0, 59), 80],
  ["was quiet for 30 s after its last write", seen(100, 130), 130],
  ["may have written since its last reading", seen(100, 120), 150],
  ["never stops writing", seen(1_790, 1_790), 1_800],
])("a guest that %s is powered off at the right time", (_, writes, seconds) => {
  expect(powerOffMs(askedMs, writes)).toBe(askedMs + seconds * 1_000);
});

test("only another count of bytes is a write", () => {
  const first = withReading(undefined, 7, 10);
  expect([first, withReading(first, 7, 20), withReading(first, 8, 20)]).toEqual([
    { bytes: 7, readMs: 10, changedMs: 10 },
    { bytes: 7, readMs: 20, changedMs: 10 },
    { bytes: 8, readMs: 20, changedMs: 20 },
  ]);
});
