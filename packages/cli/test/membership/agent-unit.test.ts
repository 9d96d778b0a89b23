import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { Session } from "../../src/core/session.ts";
import { type AgentUnit, startAgentUnit } from "../../src/membership/agent-unit.ts";

/** A fake systemctl exits with the given status for each verb. Returns the output and the calls. */
function start(
  stateDir: string,
  exitCodes: Readonly<Record<string, number>> | undefined,
): { said: string; asked: string; unit: AgentUnit } {
  const directory = testDirectory();
  const cases = Object.entries(exitCodes ?? {}).map(([verb, status]) => `${verb}) exit ${status};;`);
  const script = `#!/bin/sh\necho "$*" >> ${directory}/asked\ncase $1 in ${cases.join(" ")} esac\nexit 9\n`;
  if (exitCodes !== undefined) writeFileSync(join(directory, "systemctl"), script, { mode: 0o755 });
  writeFileSync(join(directory, "asked"), "");
  let output = "";
  const sink = { isTerminal: false, columns: 100, write: (text: string) => void output.concat(text) };
  const stderr = {
    ...sink,
    write: (text: string) => {
      output += text;
    },
  };
  const session = new Session({
    terminal: {
      stdout: sink,
      stderr,
      nowMs: () => 0,
      interruptSignal: () => new AbortController().signal,
      environment: { PATH: `${directory}:/bin` },
    },
    run: () => Promise.resolve(0),
    wholeProgram: () => Promise.reject(new TypeError("not asked for here")),
  });
  const unit = startAgentUnit(stateDir, session);
  return { said: output, unit, asked: readFileSync(join(directory, "asked"), "utf8") };
}

it.each<[string, string, Readonly<Record<string, number>> | undefined, RegExp, string, AgentUnit]>([
  ["is started if it is installed", "/var/lib/berth", { cat: 0, start: 0 }, /The agent is running/, "start", "started"],
  ["is reported if it fails to start", "/var/lib/berth", { cat: 0, start: 1 }, /systemctl status/, "start", "failed"],
  ["is not started if it is not installed", "/var/lib/berth", { cat: 1 }, /Now start the agent/, "cat", "absent"],
  [
    "is not started for a custom state directory",
    "/srv/berth",
    { cat: 0, start: 0 },
    /--state-dir \/srv\/berth/,
    "",
    "absent",
  ],
])("the agent's unit %s", (_title, stateDir, exitCodes, output, lastVerb, outcome) => {
  const { said: found, asked, unit } = start(stateDir, exitCodes);
  expect(found).toMatch(output);
  expect(asked.trim().split("\n").at(-1)?.split(" ")[0]).toBe(lastVerb);
  expect(unit).toBe(outcome);
});

it("explains how to start the agent if systemd is missing", () => {
  expect(start("/var/lib/berth", { cat: 127 }).said).toMatch(/Now start the agent with/);
});
