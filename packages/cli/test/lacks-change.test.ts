import { expect, test } from "vitest";
import { lacksChange } from "../src/policy/lacks-change.ts";

test.each([
  ["has an appended line and its own", "a b c", "a", "a b", false],
  ["has only its own line", "a c", "a", "a b", true],
  ["still has a removed line", "a b c", "a b", "a", true],
  ["has removed the line too", "a c", "a b", "a", false],
  ["has the old order", "a b c", "a b", "b a", true],
  ["is missing, although it was added", undefined, undefined, "a", true],
  ["exists, although it was deleted", "a", "a", undefined, true],
])("judges a file that %s", (_, text, before, after, lacks) => {
  const lines = (words?: string) => words?.replaceAll(" ", "\n");
  expect(lacksChange(lines(text), lines(before), lines(after))).toBe(lacks);
});
