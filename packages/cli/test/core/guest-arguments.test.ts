import type { Command } from "commander";
import { expect, it } from "vitest";
import { guestArguments } from "../../src/core/guest-arguments.ts";
import { Session } from "../../src/core/session.ts";
import { outputTerminal } from "../../src/core/terminal.ts";
import { buildProgram } from "../../src/program.ts";
import { startFakeFleet } from "../support/fake-agent.ts";
import { fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

const [stored, typed] = ["l\u00e4den", "la\u0308den"];

it.each([
  "get guests NAME -o name",
  "describe NAME -o name",
  "explain guest/NAME -o json",
  "retry NAME -o name",
  "release guest/NAME -o name",
])("berth %s finds a guest typed in another Unicode form", async (line) => {
  const { agent } = await startFakeFleet();
  const { claims } = fleetSnapshot();
  const web1 = claims.guests.filter(({ guest }) => guest === "web1");
  agent.setSnapshot(
    fleetSnapshot({
      claims: { ...claims, guests: [...claims.guests, ...web1.map((view) => ({ ...view, guest: stored }))] },
    }),
  );
  const berth = (name: string) => run([...line.replace("NAME", name).split(" "), "--socket", agent.socketPath]);
  const exact = await berth(stored);
  expect(exact.stdout + exact.stderr).toContain(stored);
  expect(await berth(typed)).toMatchObject({ exitCode: exact.exitCode, stdout: exact.stdout, stderr: exact.stderr });
});

it("every guest argument has a name that enables Unicode resolution", async () => {
  const unused = () => Promise.reject(new TypeError("not used"));
  const program = await buildProgram(
    new Session({ terminal: outputTerminal(), run: unused, wholeProgram: unused }),
    () => true,
  );
  const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)];
  const missed = all(program)
    .filter(({ options }) => options.some(({ long }) => long === "--socket"))
    .flatMap((command) =>
      command.registeredArguments
        .filter(
          (argument) =>
            /guest/.test(`${argument.name()} ${argument.description}`) && !guestArguments.has(argument.name()),
        )
        .map((argument) => `${command.name()} ${argument.name()}`),
    );
  expect(missed).toEqual([]);
});
