import { randomInt } from "node:crypto";
import { expect, test } from "vitest";
import { failuresOf, runSequences, shrink } from "./run.ts";
import { drawCommandSequence, drawSequence, storageSequences } from "./sequences.ts";

const seed = randomInt(1e9);
const drawn = (count: number, draw = drawSequence) => Array.from({ length: count }, (_, index) => draw(seed + index));

test.each([
  ["two guests without Berth stay equal", drawn(12), { control: true }],
  [`300 sequences from seed ${seed}`, drawn(300), {}],
  [`60 sequences of Berth's commands from seed ${seed}`, drawn(60, drawCommandSequence), {}],
  ["every order of three storage operations", storageSequences(), {}],
])("%s", { timeout: 7_200_000 }, async (_, sequences, options) => {
  const [first, ...others] = (await runSequences(sequences, options)).filter(({ failure }) => failure !== undefined);
  expect(failuresOf(first === undefined ? [] : [await shrink(first, options), ...others])).toEqual([]);
});
