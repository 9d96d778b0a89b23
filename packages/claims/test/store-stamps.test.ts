import { expect, test } from "vitest";
import { StoreStamps } from "../src/base/store-stamps.ts";

const hangs = [{ store: "nfs", is: "hangs", forMs: 0, ageMs: 0 }] as const;
const responds = [{ ...hangs[0], is: "responds" }] as const;

/** h1 reports a loss at its time 50,000, and h2 receives the report at its time 900,000. */
function afterLoss() {
  const [h1, h2] = [new StoreStamps("h1"), new StoreStamps("h2")];
  h2.receive("h1", hangs, h1.stamp(50_000), 900_000);
  return { h1, h2 };
}

test.each([
  ["the round trip", 58_020, 20],
  ["the round trip, however long that is", 85_000, 27_000],
  ["zero if the peer's clock is slightly fast", 57_990, 0],
  ["nothing if the echo is from an earlier boot", 20_000, Number.POSITIVE_INFINITY],
])("the delay of a report that echoes the loss is bounded by %s", (_, arrivalMs, delayMs) => {
  const { h1, h2 } = afterLoss();
  expect(h1.receive("h2", responds, h2.stamp(908_000), arrivalMs)).toBe(delayMs);
});

test("a report that echoes only another host's loss can have any age", () => {
  const stamp = afterLoss().h2.stamp(908_000);
  expect(new StoreStamps("h3").receive("h2", responds, stamp, 58_020)).toBe(Number.POSITIVE_INFINITY);
});

test("a host is no longer echoed once its stores respond", () => {
  const { h1, h2 } = afterLoss();
  h2.receive("h1", responds, h1.stamp(60_000), 910_000);
  expect(h2.stamp(911_000).echoes).toEqual([]);
});

test("the report of a release without stamps is dated by its arrival", () => {
  expect(new StoreStamps("h1").receive("h2", responds, undefined, 58_020)).toBe(0);
});
