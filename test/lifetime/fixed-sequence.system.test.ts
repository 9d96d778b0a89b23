// @module-tag exclusive
import { expect, test } from "vitest";
import { lifetime } from "./lifetime-process.ts";

test("guests keep their data through reused names and degraded hosts", { timeout: 900_000 }, async ({ signal }) => {
  const output = await lifetime(signal, "sequences/fixed.txt");
  expect(output, output).toContain("had 0 new failures");
  expect(output).not.toContain("# skipped");
});
