import { randomInt } from "node:crypto";
import { expect, test } from "vitest";
import { failuresOf, runSequences, shrink } from "./run.ts";
import { drawSequence, storageSequences } from "./sequences.ts";

const seed = randomInt(1e9);
const drawn = (count: number) => Array.from({ length: count }, (_, index) => drawSequence(seed + index));

test.each([
  ["two guests without Berth stay equal", drawn(12), { control: true }],
  [`300 sequences from seed ${seed}`, drawn(300), {}],
  ["every order of three storage operations", storageSequences(), {}],
])("%s", { timeout: 7_200_000 }, async (_, sequences, options) => {
  const [first, ...others] = (await runSequences(sequences, options)).filter(({ failure }) => failure !== undefined);
  expect(failuresOf(first === undefined ? [] : [await shrink(first, options), ...others])).toEqual([]);
});
