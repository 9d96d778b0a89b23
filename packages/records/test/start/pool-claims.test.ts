import type { PromisedGuest } from "@berth/claims";
import { expect, test } from "vitest";
import { type PoolFacts, withPoolClaims } from "../../src/start/pool-claims.ts";

/** The guests a and b are in one pool, and c is in none. */
function claims(facts: Partial<PoolFacts>, changes: Record<string, Partial<PromisedGuest>> = {}) {
  const guests = ["a", "b", "c"].map((guest) => ({
    guest,
    wanted: "running" as const,
    disks: [guest],
    ...changes[guest],
  }));
  return withPoolClaims(guests, {
    poolsOf: (guest) => (guest === "c" ? [] : ["pool"]),
    isRecorded: () => false,
    isActiveHere: () => false,
    ...facts,
  }).map(({ disks, leavesPoolTo }) => disks.join() + (leavesPoolTo ? ` after ${leavesPoolTo}` : ""));
}

test("new guests claim their pool only until a record names it", () => {
  expect(claims({})).toEqual(["pool,a", "pool,b", "c"]);
  expect(claims({ isRecorded: () => true })).toEqual(["a", "b", "c"]);
});

test("a guest that already runs does not claim its pool", () => {
  expect(claims({ isActiveHere: (guest) => guest === "a" })).toEqual(["a", "pool,b", "c"]);
});

test("a guest leaves the pool to an indirect dependency, unless policy keeps that one off", () => {
  const chain = { a: { after: ["c"] }, c: { after: ["b"] } };
  expect(claims({}, chain)).toEqual(["pool,a after b", "pool,b", "c"]);
  expect(claims({}, { ...chain, b: { wanted: "down" } })[0]).toBe("pool,a");
});
