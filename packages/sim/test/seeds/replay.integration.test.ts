import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { generateFleet } from "../../src/seeds/generate-fleet.ts";
import { replayCommand, switches } from "../../src/seeds/generator-options.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";

test("the printed replay command runs the same trace, with every option", { timeout: 120_000 }, () => {
  const options = {
    hosts: 3,
    profile: "lan" as const,
    ...Object.fromEntries(switches.map(({ name }) => [name, name !== "people"])),
  };
  const { stdout } = spawnSync(replayCommand(1, options), { shell: true, encoding: "utf8", maxBuffer: 2 ** 26 });
  expect(/^trace (\w+)/m.exec(stdout)?.[1]).toBe(runFleet(generateFleet(1, options)).traceHash);
});
