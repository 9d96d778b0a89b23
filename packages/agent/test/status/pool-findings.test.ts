import { expect, it } from "vitest";
import type { FindingInput } from "../../src/status/findings/finding.ts";
import { storesNearlyFull } from "../../src/status/findings/pool-findings.ts";

it.each([
  ["a pool below a tenth needs attention", {}, false],
  ["another store only warns", { declared: false }, true],
  ["a tenth is enough", { free_bytes: 100 }, undefined],
  ["a full volume group stops no guest", { hosts: ["h1", "h2"] }, undefined],
])("free space: %s", (_, change, isQuiet) => {
  const pools = [{ name: "nas", declared: true, hosts: null, size_bytes: 1_000, free_bytes: 99, ...change }];
  expect(storesNearlyFull({ status: { pools } } as unknown as FindingInput)?.isQuiet).toBe(isQuiet);
});
