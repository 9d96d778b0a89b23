import { expect, test } from "vitest";
import { operations } from "./operations.ts";
import { drawSequence, hostFaults, parseSequence, sequenceText, shorterSequences } from "./sequences.ts";

test("the draws are valid, and reach every operation and fault", () => {
  const drawn = Array.from({ length: 1_000 }, (_, seed) => drawSequence(seed));
  expect(drawn.map(sequenceText).map(parseSequence)).toEqual(drawn);
  expect([...new Set(drawn.flatMap(({ steps }) => steps))]).toEqual(
    expect.arrayContaining([...Object.keys(operations), ...hostFaults]),
  );
});

test("shorter sequences keep the steps that others depend on", () => {
  const shorter = shorterSequences(parseSequence("bios full shared overlay commit release"));
  expect(shorter.map(({ steps }) => steps.join(" "))).toEqual([
    "overlay",
    "release",
    "overlay commit",
    "overlay release",
  ]);
});
