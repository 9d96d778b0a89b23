import { expect, test } from "vitest";
import { grow } from "../../src/measure/growth.ts";
import { buildsWith } from "../../src/mutants/mutant.ts";

test("24 hosts take 480 guests at once, and those of three lost hosts, evenly and without outbidding each other", () => {
  const { promised, rackLost, violations } = grow(24, 480);
  expect(violations).toEqual([]);
  for (const { ms, asked, fullest, paused } of [promised, rackLost]) {
    expect(ms).toBeLessThan(7_000);
    expect(asked).toBeLessThan(2.1);
    expect(fullest).toBeLessThan(1.15);
    expect(paused).toBe(0);
  }
});

test("hosts whose plans differ agree on the next one, which places all that was left", () => {
  const { promised, violations } = grow(24, 480, { builds: buildsWith({ countsClaimsOnce: () => false }) });
  expect(violations).toEqual([]);
  // The policy takes 3 s to reach all, and a plan of 480 guests stands for 15.4 s.
  expect(promised.ms).toBeGreaterThan(15_400);
  expect(promised.ms).toBeLessThan(19_500);
});
