import { Command } from "commander";
import { expect, it } from "vitest";
import { addPassOptions } from "../../src/core/options.ts";

it.each([
  ["--define", "define"],
  ["--negate", "negate"],
  ["--bundlesequence", "bundlesequence"],
])("%s takes commas, spaces and repetition", (flag, name) => {
  const command = addPassOptions(new Command()).parse([flag, "a, b c", flag, "d,"], { from: "user" });
  expect(command.opts()[name]).toEqual(["a", "b", "c", "d"]);
});
