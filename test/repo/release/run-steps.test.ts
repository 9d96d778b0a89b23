import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";
import { resultTable, runSteps } from "./run-steps.ts";

it("continues after a failure, repeats only what has not passed, and still shows the failure", () => {
  const directory = testDirectory();
  const steps = [
    { name: "flaky", script: `cat ${directory}/runs` },
    { name: "steady", script: `echo once >> ${directory}/runs`, seed: 7 },
  ];
  expect(resultTable(directory, steps)).toContain("| flaky | not run |");
  for (const _ of [1, 2]) runSteps(directory, steps, () => {});
  expect(resultTable(directory, steps)).toMatch(/flaky \| FAILED, then passed .*\n\| steady \| passed \| \d+ \| 7 /);
  expect(["runs", "flaky.2.log"].map((name) => readFileSync(`${directory}/${name}`, "utf8"))).toEqual([
    "once\n",
    "once\n",
  ]);
});
