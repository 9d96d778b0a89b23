import { expect, test } from "vitest";
import { grow } from "../../src/measure/growth.ts";
import { buildsWith } from "../../src/mutants/mutant.ts";

test("24 hosts place 480 new guests, and then those of three failed hosts, evenly and without competing claims", () => {
  const { promised, rackLost, violations } = grow(24, 480);
  expect(violations).toEqual([]);
  for (const { ms, prepares: asked, fullest, paused } of [promised, rackLost]) {
    expect(ms).toBeLessThan(7_000);
    expect(asked).toBeLessThan(2.1);
    expect(fullest).toBeLessThan(1.15);
    expect(paused).toBe(0);
  }
});

test("hosts whose placement plans differ agree on the next plan, which places the remaining guests", () => {
  const { promised, violations } = grow(24, 480, { builds: buildsWith({ countsClaimsOnce: () => false }) });
  expect(violations).toEqual([]);
  // The policy takes 3 s to reach all hosts, and a placement plan for 480 guests is valid for 15.4 s.
  expect(promised.ms).toBeGreaterThan(15_400);
  expect(promised.ms).toBeLessThan(19_500);
});
