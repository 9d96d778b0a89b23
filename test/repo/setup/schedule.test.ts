import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../support/test-directory.ts";
import { areas, sourcesOf } from "./areas.ts";
import { checkout } from "./checkout.ts";
import { readDurations, updateDurations } from "./durations.ts";
import { filesIn, isIn, matches, runsAlone, type TestFile } from "./schedule.ts";
import { suites } from "./suites.ts";

const gate = filesIn(["gate"]).filter(({ suite }) => suite !== "unit");

it.each(Object.entries(areas))("the area %s has files in the gate, and names only what exists", (_name, area) => {
  expect(area.gate).not.toEqual([]);
  const globs = area.gate.flatMap(
    (glob) =>
      /\{(.*)\}/
        .exec(glob)?.[1]
        ?.split(",")
        .map((part) => glob.replace(/\{.*\}/, part)) ?? glob,
  );
  expect(globs.filter((glob) => !gate.some(({ path }) => matches(path, [glob])))).toEqual([]);
  expect(area.sources.filter((source) => !existsSync(join(checkout, source)))).toEqual([]);
  expect(area.suites.filter((suite) => !(suite in suites))).toEqual([]);
});

it("puts every suite but the unit tier into an area", () => {
  expect(Object.keys(suites).filter((suite) => sourcesOf(suite).length === 0)).toEqual(["unit"]);
});

// A slow machine takes 2.4 times the recorded durations, and 11 minutes for the set-up and the unit tests.
it("keeps the gate within 65 minutes on a slow machine with two cores", () => {
  const seconds = gate.map((file) => (file.measured?.seconds ?? 0) / (runsAlone(file, 2) ? 1 : 2));
  expect(11 * 60 + 2.4 * seconds.reduce((sum, part) => sum + part)).toBeLessThanOrEqual(65 * 60);
});

const took = (seconds: number, cpuSeconds: number) => ({ seconds, cpuSeconds, commit: "abc" });

it.each<[string, Partial<TestFile>, { isQuick: boolean; isAlone: boolean }]>([
  ["a new file of a tier", {}, { isQuick: true, isAlone: false }],
  ["a new file of an extended suite", { suite: "vm" }, { isQuick: false, isAlone: true }],
  ["a short file", { measured: took(2, 4) }, { isQuick: true, isAlone: false }],
  ["a long file on one CPU", { measured: took(100, 100) }, { isQuick: false, isAlone: false }],
  ["a long file on both CPUs", { measured: took(100, 170) }, { isQuick: false, isAlone: true }],
  ["a file with both tags", { measured: took(100, 1), tags: ["quick", "exclusive"] }, { isQuick: true, isAlone: true }],
])("schedules %s", (_title, fields, expected) => {
  const file = { path: "a", suite: "system", measured: undefined, tags: [], ...fields };
  expect({ isQuick: isIn("quick", file), isAlone: runsAlone(file, 2) }).toEqual(expected);
});

it("updates a row of the table, keeps the others, and drops those of deleted files", () => {
  const table = join(testDirectory(), "table");
  const stopped = { seconds: 5, cpuSeconds: undefined, commit: undefined };
  updateDurations(new Map(["LICENSE", "package.json", "deleted"].map((path) => [path, stopped])), table);
  updateDurations(new Map([["LICENSE", took(9, 0)]]), table);
  expect(Object.fromEntries(readDurations(table))).toEqual({ LICENSE: took(9, 0), "package.json": stopped });
});
