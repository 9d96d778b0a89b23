import { expect, test } from "vitest";
import { RecentMap } from "../../src/gossip/entry-proofs.ts";

test("evicts the oldest key for a new key, and nothing when a key is updated", () => {
  const map = new RecentMap<string, number>(3);
  for (const [value, key] of [..."abcdc"].entries()) map.set(key, value);
  expect([..."abcd"].map((key) => map.get(key))).toEqual([undefined, 1, 4, 3]);
});
