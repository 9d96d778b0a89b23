import { expect, test } from "vitest";
import { RecentMap } from "../../src/gossip/recent-map.ts";

test("a new key displaces only the oldest, and a known key none", () => {
  const map = new RecentMap<string, number>(3);
  for (const [value, key] of [..."abcdc"].entries()) map.set(key, value);
  expect([..."abcd"].map((key) => map.get(key))).toEqual([undefined, 1, 4, 3]);
});
