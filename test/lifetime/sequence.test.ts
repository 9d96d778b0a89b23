import { expect, test } from "vitest";
import { Random } from "../support/random.ts";
import { Model } from "./oracle/model.ts";
import { overlaps } from "./oracle/processes.ts";
import { parseSequence, sequenceText, shorten } from "./sequence.ts";
import { Swarm } from "./steps/swarm.ts";

const layout = { settings: "production", third: "witness", storage: "ceph" } as const;

function draw(seed: number) {
  const [random, model] = [new Random(seed), new Model(layout)];
  model.add("ant", { disks: new Map() });
  const swarm = new Swarm(random, model);
  return { layout, steps: Array.from({ length: 40 }, () => swarm.draw()) };
}

test("a seed determines the steps that are drawn", () => {
  expect(sequenceText(draw(1))).toBe(sequenceText(draw(1)));
  expect(sequenceText(draw(1))).not.toBe(sequenceText(draw(2)));
});

test("a printed sequence can be read again, with its comments", () => {
  expect(parseSequence(sequenceText(draw(3)).replaceAll("\n", "  # done\n"))).toEqual(draw(3));
});

test("a line that is no step is named", () => {
  expect(() => parseSequence("fleet defaults witness\nh1 berth explode")).toThrow('"h1 berth explode" is not a step');
});

test("shortening keeps only the steps that the failure needs", async () => {
  const steps = [...new Set(draw(4).steps)];
  const needed = steps.filter((_, index) => [3, 17, steps.length - 1].includes(index));
  const shortest = await shorten({ layout, steps }, async (candidate) =>
    needed.every((step) => candidate.steps.includes(step)) ? candidate.steps : undefined,
  );
  expect(shortest.steps).toEqual(needed);
});

const copy = (guest: string, host: string, ...files: string[]) => ({
  ...{ guest, host, root: "", executes: true, cpus: 1 },
  disks: new Map([["vda", { alias: "", files }]]),
});

test.each([
  ["a second copy", copy("ant", "h2", "other"), ["ant runs on h1 and h2"]],
  ["a write to a backing image", copy("bee", "h2", "base"), ["bee writes to base while ant uses it"]],
  ["no paused copy", { ...copy("ant", "h2", "top"), executes: false }, []],
  ["no common template", copy("bee", "h2", "other", "base"), []],
])("the oracle reports %s", (_, other, expected) => {
  expect([...new Set(overlaps([copy("ant", "h1", "top", "base"), other]))]).toEqual(expected);
});
