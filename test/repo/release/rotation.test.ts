import { expect, it } from "vitest";
import { type Changes, fitting, mostOverdueFirst } from "./rotation.ts";

it("orders files without a pass first, then those of changed areas, each by the age of the last pass", () => {
  const paths = ["packages/storage/src/index.ts"];
  const history: Record<string, Changes> = { old: { commits: 9, paths }, recent: { commits: 1, paths } };
  const files = ["editor recent", "editor old", "pools recent", "pools old", "editor", "editor rebased"].map((path) => {
    const [suite = "", commit] = path.split(" ");
    return { path, suite, tags: [], measured: commit ? { seconds: 1, cpuSeconds: 1, commit } : undefined };
  });
  expect(mostOverdueFirst(files, (commit) => history[commit]).map(({ path }) => path)).toEqual([
    "editor",
    "editor rebased",
    "pools old",
    "pools recent",
    "editor old",
    "editor recent",
  ]);
});

it("passes over a step that is too long, and counts half the time of one that shares the machine", () => {
  const steps = [400, 200, 190, 20].map((seconds) => ({ seconds, isAlone: seconds !== 200 }));
  expect(fitting(steps, 300).map(({ seconds }) => seconds)).toEqual([200, 190]);
});
