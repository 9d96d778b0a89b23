import fc from "fast-check";
import { expect, test } from "vitest";
import { compareBallots } from "../src/base/ballot.ts";
import { isQuorum, isVoterCountAllowed, majority, reachedByMajority, recommendedVoters } from "../src/base/quorum.ts";
import type { Ballot } from "../src/base/types.ts";

/** Naive reference implementation: removes each replying voter from a list, and compares the two sides. */
function isQuorumNaive(voters: readonly string[], replies: readonly string[]): boolean {
  const silent = [...voters];
  const replied: string[] = [];
  for (const reply of replies) {
    const at = silent.indexOf(reply);
    if (at >= 0) replied.push(...silent.splice(at, 1));
  }
  return replied.length > silent.length;
}

/** Naive reference implementation: returns the first time at which more than half of the voters are counted. */
function reachedNaive(size: number, times: readonly number[]): number {
  for (const at of [...times].sort((a, b) => a - b)) {
    let there = 0;
    for (const time of times) if (time <= at) there += 1;
    if (there > size - there) return at;
  }
  return Number.POSITIVE_INFINITY;
}

const voterSet = fc.uniqueArray(fc.constantFrom("a", "b", "c", "d", "e", "f", "g"), { minLength: 0, maxLength: 7 });
const replies = fc.array(fc.constantFrom("a", "b", "c", "d", "e", "f", "g", "stranger"), { maxLength: 20 });

test("unknown voters and duplicate replies never count toward a quorum", () => {
  fc.assert(
    fc.property(voterSet, replies, (v, a) => {
      expect(isQuorum(v, a)).toBe(isQuorumNaive(v, a));
    }),
  );
});

test("any two quorums of one set share a voter", () => {
  fc.assert(
    fc.property(voterSet, replies, replies, (v, a, b) => {
      fc.pre(isQuorum(v, a) && isQuorum(v, b));
      expect(v.some((voter) => a.includes(voter) && b.includes(voter))).toBe(true);
    }),
  );
});

test("an empty voter set never decides", () => {
  expect(isQuorum([], ["a", "b"])).toBe(false);
  expect(majority(0)).toBe(1);
});

test("a majority is reached at the first time at which more than half of the voters are counted", () => {
  fc.assert(
    fc.property(voterSet, fc.array(fc.integer({ min: 0, max: 50 }), { maxLength: 7 }), (v, times) => {
      const few = times.slice(0, v.length);
      expect(reachedByMajority(v.length, few)).toBe(reachedNaive(v.length, few));
    }),
  );
});

test.each([
  [1, 1],
  [2, 1],
  [3, 3],
  [9, 3],
  [10, 5],
  [1000, 5],
])("%i agents should have %i voters", (agents, voters) => {
  expect(recommendedVoters(agents)).toBe(voters);
});

test("a voter set is never even and never above 7", () => {
  expect([0, 1, 2, 3, 4, 5, 6, 7, 8, 9].filter(isVoterCountAllowed)).toEqual([1, 3, 5, 7]);
});

const ballot: fc.Arbitrary<Ballot> = fc.record({
  n: fc.integer({ min: 0, max: 3 }),
  host: fc.constantFrom("a", "b"),
  life: fc.integer({ min: 1, max: 2 }),
});

test("ballots are totally ordered, and two different ones are never equal", () => {
  fc.assert(
    fc.property(ballot, ballot, ballot, (a, b, c) => {
      expect(Math.sign(compareBallots(a, b))).toBe(-Math.sign(compareBallots(b, a)) + 0);
      expect(compareBallots(a, b) === 0).toBe(JSON.stringify(a) === JSON.stringify(b));
      if (compareBallots(a, b) <= 0 && compareBallots(b, c) <= 0) expect(compareBallots(a, c)).toBeLessThanOrEqual(0);
    }),
  );
});
