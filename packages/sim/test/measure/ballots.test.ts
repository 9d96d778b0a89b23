/** The simulator's counts are exact, so any change of the work shows here. test/bench/README.md has the same figures. */
import { expect, test } from "vitest";
import { adoptionWork, failoverWork } from "../../src/measure/ballots.ts";
import { measureFailover } from "../../src/measure/failover.ts";

test.each([
  { syncMs: 0, work: { ms: 5_700, prepares: 9, ballots: 9, writes: 120 } },
  { syncMs: 300, work: { ms: 11_900, prepares: 9, ballots: 7, writes: 120 } },
  { syncMs: 1_000, work: { ms: 27_600, prepares: 14, ballots: 7, writes: 120 } },
])("three hosts fail over with the same writes while each sync takes $syncMs ms longer", ({ syncMs, work }) => {
  expect(failoverWork(3, 30, { syncMs })).toEqual(work);
});

test("16 hosts whose voters need 30 ms per request recover from a stall of 10 s", { timeout: 120_000 }, () => {
  const work = failoverWork(16, 320, { requestMs: 30, stallMs: 10_000 });
  expect(work).toEqual({ ms: 13_000, prepares: 137, ballots: 47, writes: 252 });
});

test("a host adopts 15 guests with one ballot for their claims and one for their records", () => {
  expect(adoptionWork(15)).toEqual({ ms: 4_700, prepares: 2, ballots: 2, writes: 180 });
});

/** `--case simulated-baseline --rounds 30` prints the means of release 0.4.0. */
test.each([
  { loss: 0, releasedMs: 5069, limit: 1.03 },
  { loss: 0.1, releasedMs: 5400, limit: 1.1 },
])(
  "a failover that loses $loss of its messages takes at most $limit times as long as with fixed timers",
  { timeout: 120_000 },
  ({ loss, releasedMs, limit }) => {
    expect(measureFailover("lan", 30, { loss }).mean / releasedMs).toBeLessThanOrEqual(limit);
  },
);
