import { Command } from "commander";
import { expect, it } from "vitest";
import { addPassOptions } from "../../src/core/options.ts";
import { run } from "../support/terminal-double.ts";

it.each([
  ["--define", "define"],
  ["--negate", "negate"],
  ["--bundlesequence", "bundlesequence"],
])("%s takes commas, spaces and repetition", (flag, name) => {
  const command = addPassOptions(new Command()).parse([flag, "a, b c", flag, "d,"], { from: "user" });
  expect(command.opts()[name]).toEqual(["a", "b", "c", "d"]);
});

it("set --disk reads each disk of a list on its own", async () => {
  const { stderr } = await run(["set", "web1", "--disk", "vda=4 GB, vdb=large"]);
  expect(stderr).toMatch(/--disk:? "?large/);
});
