import { readFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { run } from "../../packages/cli/test/support/terminal-double.ts";
import { testDirectory } from "../support/test-directory.ts";
import { serveExampleFleet } from "./example-fleet.ts";

const readme = readFileSync(new URL("../../README.md", import.meta.url), "utf8");

it("the README shows what `berth status` prints for the example fleet, which is healthy", async () => {
  const fleet = await serveExampleFleet(testDirectory());
  onTestFinished(fleet.close);
  const { stdout, exitCode } = await run(["status", "--detailed-exitcode", "--socket", fleet.socketPath]);
  expect(exitCode).toBe(0);
  const [, shown = ""] = /^\$ berth status\n(.*?)^```/ms.exec(readme) ?? [];
  expect(shown).toContain("all is well");
  for (const part of shown.split("...\n")) expect(stdout).toContain(part);
});
