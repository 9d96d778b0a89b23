// @module-tag exclusive
import { globSync } from "node:fs";
import { expect, test } from "vitest";
import { lifetime } from "../lifetime-process.ts";

const files = globSync("*.txt", { cwd: import.meta.dirname });

test.for(files)("the sequence %s passes", { timeout: 3_600_000 }, async (name, { signal }) => {
  const output = await lifetime(signal, `pools/${name}`);
  expect(output, output).toContain("had 0 new failures");
  expect(output).not.toContain("# skipped");
});

test.for([
  ["200", "ceph"],
  ["150", "drbd"],
])(
  "%s fresh steps on %s have no new failure",
  { timeout: 3 * 3_600_000 },
  async ([steps = "", storage = ""], { signal }) => {
    const output = await lifetime(signal, "--storage", storage, "--steps", steps, "--length", "50");
    expect(output, output).toContain("had 0 new failures");
  },
);
