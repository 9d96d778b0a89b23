import { expect, test } from "vitest";
import { commands } from "./commands.ts";
import { operations } from "./operations.ts";
import {
  drawCommandSequence,
  drawSequence,
  hostFaults,
  parseSequence,
  sequenceText,
  shorterSequences,
} from "./sequences.ts";

test("the draws are valid, and reach every operation and fault", () => {
  const drawn = Array.from({ length: 1_000 }, (_, seed) => drawSequence(seed));
  expect(drawn.map(sequenceText).map(parseSequence)).toEqual(drawn);
  expect([...new Set(drawn.flatMap(({ steps }) => steps))]).toEqual(
    expect.arrayContaining([...Object.keys(operations), ...hostFaults]),
  );
});

test("the draws of Berth's commands are valid, and reach each command on each kind of guest", () => {
  const drawn = Array.from({ length: 500 }, (_, seed) => drawCommandSequence(seed));
  expect(drawn.map(sequenceText).map(parseSequence)).toEqual(drawn);
  const undrawn = ["qcow2", "raw", "uefi", "luks"].flatMap((kind) => {
    const steps = drawn.flatMap((each) => (each.image === kind || each.firmware === kind ? each.steps : []));
    return Object.keys(commands).flatMap((name) => (steps.includes(name) ? [] : `${kind} ${name}`));
  });
  expect(undrawn).toEqual(["luks berth-revert", "luks berth-delete-snapshot"]);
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
