/** Each line of the file is the shrunk plan of a seed that once failed. Unlike a seed, it outlasts changes to the draws. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { runFleet } from "../../src/seeds/run-fleet.ts";
import { describeFailure } from "../../src/seeds/seed-run.ts";

const lines = readFileSync(new URL("shrunk-fleets.jsonl", import.meta.url), "utf8")
  .trim()
  .split("\n");

test.each(lines.map((line) => JSON.parse(line)))("the guarantees hold (regression: $regression)", ({ fleet }) => {
  const { violation } = runFleet(fleet);
  if (violation !== undefined)
    expect.fail(describeFailure({ seed: fleet.seed, violation, shortest: fleet }, "npx vitest run shrunk-fleets"));
});
