import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { acceptedDifferences } from "./accepted-differences.ts";
import { isOneOf, omittedCommands } from "./commands.ts";
import { type Condition, conditions, fleetSteps, newGuestSteps, stepsFor } from "./steps.ts";

const linesFor = (condition: Condition) =>
  [...stepsFor(condition), ...(condition === "running" ? [...fleetSteps, ...newGuestSteps] : [])].map(
    ({ command }) => command,
  );

test("each command is either compared or omitted for a reason", () => {
  const reference = readFileSync(new URL("../../../docs/commands.md", import.meta.url), "utf8");
  const commands = reference.match(/(?<=^### `berth )[a-z-]+( [a-z-]+)*/gm) ?? expect.fail();
  const lines = conditions.flatMap(linesFor);
  const isCompared = (command: string) => lines.some((line) => isOneOf(line, [command]));
  const omitted = Object.values(omittedCommands).flat();
  expect(commands.filter((command) => isCompared(command) === isOneOf(command, omitted))).toEqual([]);
});

test.each(conditions)("each accepted difference for the condition %s names one of its steps", (condition) => {
  const entries = acceptedDifferences.filter((entry) => entry.conditions.includes(condition));
  const commands = entries.flatMap((entry) => Object.keys(entry.commands));
  expect(commands.filter((command) => !linesFor(condition).includes(command))).toEqual([]);
});
