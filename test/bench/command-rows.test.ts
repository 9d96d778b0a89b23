import { expect, test } from "vitest";
import { commandRows, commandsToTime, missingCommands, untimed } from "./command-rows.ts";

const rows = commandRows({ guest: "web", diskGib: 20, backup: "last", others: ["other"] });

test("every command that inspects the fleet or acts on guests is timed, or has a reason why it is not", async () => {
  const commands = await commandsToTime();
  expect(missingCommands(commands, rows)).toEqual([]);
  expect(commands).toEqual(expect.arrayContaining(Object.keys(untimed)));
  expect(
    missingCommands(
      commands,
      rows.filter(({ name }) => name !== "backup verify"),
    ),
  ).toEqual(["backup verify"]);
});
