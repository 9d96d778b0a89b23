import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { sourceFile } from "../tidy/source-file.ts";
import { defaultTargets, drawMutants, readTargets } from "./draw.ts";
import { chooseTrials } from "./judge.ts";
import { findMutants, instrument } from "./mutants.ts";
import { Switchboard } from "./switchboard.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const file = sourceFile(
  "sample.js",
  `function sample(n) {
    const seen = [];
    if ((n + 1) <= 3) seen.push("small");
    else seen.push("large");
    seen.push(n === 2);
    return seen.join();
  }`,
);
const mutants = findMutants([file]);

function run(switchboard: Switchboard, n: number): string {
  return new Function("mutation", `${instrument(file, mutants)}; return sample(${n});`)(switchboard);
}

it("leaves the behavior unchanged while no mutant is on", () => {
  expect([1, 2, 3].map((n) => run(new Switchboard(undefined), n))).toEqual([
    "small,false",
    "small,true",
    "large,false",
  ]);
});

it("makes each mutant, and only that one, do what it says", () => {
  expect(mutants.map(({ id, line, change }) => `${line} ${change}: ${run(new Switchboard(id), 2)}`)).toEqual([
    "3 negate `(n + 1) <= 3`: large,true",
    "3 use < in `(n + 1) <= 3`: large,true",
    '3 remove `seen.push("small");`: true',
    '4 remove `seen.push("large");`: small,true',
    "5 remove `seen.push(n === 2);`: small",
    "5 negate `n === 2`: small,false",
  ]);
});

it("ignores each operand of a compound condition in turn, if asked to", () => {
  const rule = sourceFile("rule.js", "function rule(a, b, c) { return (a && b) || c; }");
  const all = findMutants([rule], true);
  const results = all.map(({ id, change }) => {
    const body = `${instrument(rule, all)}; return [rule(0, 1, 0), rule(1, 0, 0), rule(1, 1, 0), rule(0, 0, 1)];`;
    return `${change}: ${new Function("mutation", body)(new Switchboard(id)).map(Number).join("")}`;
  });
  expect(results).toEqual(["ignore `a && b`: 0001", "ignore `a`: 1011", "ignore `b`: 0111", "ignore `c`: 0010"]);
  expect(findMutants([rule])).toEqual([]);
});

it("counts a boundary as reached only if the operands are equal", () => {
  const reached = (n: number) => {
    const switchboard = new Switchboard(undefined);
    run(switchboard, n);
    return Object.keys(switchboard.takeHits()).join();
  };
  expect([1, 2, 3].map(reached)).toEqual(["0,2,4,5", "0,1,2,4,5", "0,3,4,5"]);
});

it("draws the same distinct mutants from the same seed, and no more than there are", () => {
  const ids = (seed: number, count: number) => drawMutants([file], seed, count).map(({ id }) => id);
  expect(ids(1, 3)).toEqual(ids(1, 3));
  expect(new Set([1, 2, 3, 4].map((seed) => ids(seed, 3).join())).size).toBeGreaterThan(1);
  expect(ids(1, 100)).toEqual([0, 1, 2, 3, 4, 5]);
});

it("draws the mutants of a smaller sample as a part of every larger one", () => {
  for (const seed of [1, 2, 3, 4])
    expect(drawMutants([file], seed, 4)).toEqual(expect.arrayContaining(drawMutants([file], seed, 2)));
});

it.each(defaultTargets)("can switch every mutant of %s at once", (target) => {
  const files = readTargets(root, [target]);
  const all = findMutants(files);
  expect(all.length).toBeGreaterThan(0);
  for (const each of files) expect(() => sourceFile(each.path, instrument(each, all))).not.toThrow();
});

it("chooses the trials that reach a mutant, scenarios first, within the budget", () => {
  const baseline = [
    { cpuMs: 0, hits: { 9: 1 } },
    { trial: "--seed 1", cpuMs: 10, hits: { 1: 1 } },
    { trial: "--seed 2", cpuMs: 10, hits: { 1: 50 } },
    { trial: "--scenario a", cpuMs: 100, hits: { 1: 1 } },
    { trial: "--scenario b", cpuMs: 1, hits: { 2: 1 } },
  ];
  const chosen = (id: number, budgetMs: number) => chooseTrials(baseline, id, budgetMs).map(({ trial }) => trial);
  expect(chosen(1, 105)).toEqual(["--scenario a", "--seed 2"]);
  expect(chosen(3, 1_000)).toEqual([]);
  expect(chosen(9, 1_000)).toHaveLength(4);
});
