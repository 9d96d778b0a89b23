import { expect, test } from "vitest";
import { lifetime } from "./lifetime-process.ts";

test("200 steps from fresh seeds have no new failure", { timeout: 3_600_000 }, async ({ signal }) => {
  const output = await lifetime(signal, "--steps", "200", "--length", "50");
  expect(output, output).toContain("in 4 sequences had 0 new failures");
});
