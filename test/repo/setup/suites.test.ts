import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { listFiles } from "../tidy/source-file.ts";
import { matches, suitesOf } from "./schedule.ts";
import { extendedSuites, suites } from "./suites.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const testFiles = listFiles(root).filter((path) => /\.(test|spec)\.[a-z]+$/.test(path));

it.each([
  ["packages/agent/test/a.test.ts", "unit"],
  ["packages/agent/test/a.integration.test.ts", "integration"],
  ["test/fleet/a.system.test.ts", "system"],
  ["test/fleet/failures/a.system.test.ts", "faults"],
  ["test/fleet/migration/long/a.system.test.ts", "moves"],
])("puts %s into %s", (path, suite) => {
  expect(suitesOf(path)).toEqual([suite]);
});

it("puts every test file into exactly one suite", () => {
  expect(testFiles.filter((path) => suitesOf(path).length !== 1)).toEqual([]);
});

it("has no test file with a misspelled tier suffix", () => {
  expect(testFiles.filter((path) => !/\/[^./]+(\.property|\.integration|\.system)?\.test\.ts$/.test(path))).toEqual([]);
});

it("has no glob that matches nothing", () => {
  const globs = Object.values(suites).flatMap(({ files }) => files);
  expect(globs.filter((glob) => !testFiles.some((path) => matches(path, [glob])))).toEqual([]);
});

it.each([[[]], [["nonsense"]]])("prints the list of extended suites for the arguments %j", (args) => {
  const { status, stderr } = spawnSync(process.execPath, ["test/repo/setup/run.ts", ...args], {
    cwd: root,
    encoding: "utf8",
  });
  expect(status).toBe(2);
  for (const name of Object.keys(extendedSuites)) expect(stderr).toContain(`\n  ${name} `);
});

it("rejects a bare regular expression in an expected object", () => {
  expect(() => expect({ text: "a" }).toMatchObject({ text: /b/ })).toThrow("Use expect.stringMatching");
});
