/** A new command must join the lifetime test, or be exempted here with a reason. */
import { globSync, readFileSync } from "node:fs";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { routes } from "../../packages/agent/src/api/route-table.ts";
import { guestCommandSchema } from "../../packages/agent/src/commands/command-table.ts";
import { commandTable } from "../../packages/agent/src/operations/command-table.ts";
import { Session } from "../../packages/cli/src/core/session.ts";
import { outputTerminal } from "../../packages/cli/src/core/terminal.ts";
import { buildProgram } from "../../packages/cli/src/program.ts";
import { Model } from "./oracle/model.ts";
import { stepKinds } from "./steps/all-steps.ts";
import { commandsOf, situationOf, stepsOf } from "./steps/step.ts";

const changesNothing = "It changes no guest, disk, pool, host or policy.";
const isSentByCli = "A command of the CLI that is drawn sends it.";

/** Each reason has a list of names, separated by commas. */
function expectCovered(all: readonly string[], drawn: readonly string[], exemptions: Record<string, string>): void {
  const exempted = Object.values(exemptions).flatMap((names) => names.split(/,\s+/));
  expect([...new Set(drawn), ...exempted].sort()).toEqual([...all].sort());
}

function sentKinds(route: "job" | "operation"): string[] {
  const model = new Model({ settings: "defaults", third: "witness", storage: "share" });
  return stepKinds.flatMap(stepsOf).flatMap((step) => step.kind[route]?.(situationOf(step, model)).kind ?? []);
}

test("each command of the CLI is drawn or exempted", async () => {
  const unused = () => Promise.reject(new TypeError("not used"));
  const session = new Session({ terminal: outputTerminal(), run: unused, wholeProgram: unused });
  const namesIn = (parent: Command): string[] =>
    parent.commands.flatMap((command) =>
      command.commands.length === 0 || command.name() === "sim"
        ? command.name()
        : namesIn(command).map((name) => `${command.name()} ${name}`),
    );
  expectCovered(namesIn(await buildProgram(session, () => true)), stepKinds.flatMap(commandsOf), {
    [changesNothing]: `status, get, top, describe, explain, events, peers, config show, config check, version, audit,
      snapshot list, backup list, backup ls, backup copy, pool volumes, console, check, fmt, plan, policy status,
      policy pull, policy diff, policy log, promises, classes, fleet members, token list, keys show, doctor,
      debug bundle, notify, language-server, man-page, completion`,
    "It is for DRBD resources outside pools.": "mark-replica",
    "It is another name for a command that is drawn.": "forget, witness, keys export, keys import",
    "It runs on every host throughout a sequence.": "agent, dead-man, hook",
    "It creates another fleet.": "fleet init, demo, sim",
    "Only systemd runs it, and the hosts of this test have none.": "host-shutdown",
  });
});

test("each job of the API is drawn or exempted", () => {
  const kinds = guestCommandSchema.options.map(({ shape }) => shape.kind.value);
  expectCovered(kinds, sentKinds("job"), {
    "It succeeds only on a whole operating system, which virt-v2v converts for minutes. The suite vmware does that.":
      "import",
  });
});

test("each operator command of the API is drawn or exempted", () => {
  expectCovered(Object.keys(commandTable), sentKinds("operation"), {
    [changesNothing]: "change-members, plan-balance, plan-maintenance, plan-move",
    [isSentByCli]: `accept-data, cancel-move, change-profile, cordon, drain, hold, maintenance, move, reset-quorum,
      uncordon, undrain`,
    "The agents send it themselves whenever they place a guest or change the voters.": "claim, change-voters",
    "It is part of a shutdown by systemd, which the hosts of this test lack.": "switching-off",
  });
});

test("each POST route of the API is drawn or exempted", () => {
  const paths = routes.flatMap(({ method, path }) => (method === "POST" ? path.slice("/v1/".length) : []));
  expectCovered(paths, ["jobs", "operate"], {
    [changesNothing]: `moves/HOST/plan, moves/HOST/list, consoles, consoles/HOST/read, consoles/HOST/write,
      consoles/HOST/close, checks/pool, checks/ports, checks/notify, checks/migration-socket, failures,
      backups/list`,
    [isSentByCli]: `orders, holds, moves/HOST/start, moves/HOST/cancel, guest-calls/HOST, jobs/ID/cancel, settings, reload`,
    "DRBD's handler sends it whenever a primary loses its peer.": "fence-peer",
    "libvirt's hook sends it at each start of a guest.": "hook",
    "It needs sign_for_members, which is off by default.": "policy/sign",
    "It dissolves the fleet, and so would end the sequence.": "leave",
  });
});

test("the oracle imports only its own files and Node's modules", () => {
  const sources = globSync(`${import.meta.dirname}/oracle/*.ts`).map((file) => readFileSync(file, "utf8"));
  const imports = sources.flatMap((text) => text.match(/(?<=from ")[^"]+/g) ?? []);
  expect(imports).toContain("./model.ts");
  expect(imports.filter((name) => !/^(node:|\.\/[\w-]+\.ts$)/.test(name))).toEqual([]);
});
