import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { openJobFiles } from "../../src/jobs/engine/job-files.ts";

const caughtUp = { version: 1, caughtUp: { number: 3, voters: [{ host: "h1", voter: "d1" }] } } as const;
const noDamage = (path: string) => expect.fail(`${path} is damaged`);

test("the first record of a voter is stored, so that a later activation does not make it count", async () => {
  const stateDir = testDirectory();
  await openJobFiles(stateDir, () => ({ version: 1 }), noDamage).ready();
  expect(openJobFiles(stateDir, () => caughtUp, noDamage).voter).toEqual({ version: 1 });
});

test.each(["a.json", "voter"])(
  "a voter whose file %s is damaged does not count until it has caught up",
  async (name) => {
    const stateDir = testDirectory();
    const reported: string[] = [];
    mkdirSync(join(stateDir, "jobs"));
    writeFileSync(join(stateDir, "jobs", name), "{");
    await openJobFiles(
      stateDir,
      () => caughtUp,
      (path) => reported.push(path),
    ).ready();
    expect(reported).toEqual([join(stateDir, "jobs", name)]);
    expect(readdirSync(join(stateDir, "jobs"))).not.toContain("a.json");

    const restarted = openJobFiles(stateDir, () => caughtUp, noDamage);
    expect(restarted.voter).toEqual({ version: 1, hasLostJobs: true });
    await restarted.writeVoter(caughtUp);
    expect(openJobFiles(stateDir, () => ({ version: 1 }), noDamage).voter).toEqual(caughtUp);
  },
);
