import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { buildsWith } from "../../src/mutants/mutant.ts";
import { parseScenario } from "../../src/scenario/commands.ts";
import { scenarioDirectory } from "../../src/scenario/directories.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";

const lockedOut = parseScenario(readFileSync(`${scenarioDirectory("locked-out-by-a-manual-start")}/commands`, "utf8"));

test("a copy that is locked out of its disk gets its two minutes before the fleet must have recovered", () => {
  expect(runFleet(lockedOut.spec).violation).toBeUndefined();
});

test("a locked-out copy that is never replaced is a violation", () => {
  let resumes = 0;
  const builds = buildsWith({ mayResume: ({ leased }) => leased && resumes++ < 5 });
  expect(runFleet(lockedOut.spec, { builds }).violation?.code).toBe("NOT_RECOVERED");
});
