import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { parseScenario } from "../../src/scenario/commands.ts";
import { scenarioDirectory, scenarioNames } from "../../src/scenario/directories.ts";
import { checkScenario } from "../../src/scenario/scenario.ts";

describe("each scenario meets its expectations and matches its golden log", () => {
  for (const name of scenarioNames()) {
    test(`${name}: ${description(name)}`, () => {
      expect(checkScenario(scenarioDirectory(name), false)).toEqual([]);
    });
  }
});

test("there are at least forty scenarios, each with a description", () => {
  expect(scenarioNames().length).toBeGreaterThanOrEqual(40);
  for (const name of scenarioNames()) expect(description(name), name).toMatch(/^[A-Z].*\.$/);
});

test("reports an invalid command with its line number", () => {
  expect(() => parseScenario("hosts 3\nguest web1\nat 5s explode h1\n")).toThrow('line 3: "explode" is not a fault');
  expect(() => parseScenario("hosts 3\nat 5s power-loss h9 for 1s\n")).toThrow('line 2: there is no host "h9"');
  expect(() => parseScenario("hosts 3\nat 5 power-loss h1 for 1s\n")).toThrow('line 2: "5" is not a time');
});

function description(name: string): string {
  return readFileSync(`${scenarioDirectory(name)}/README`, "utf8").trim();
}

test("an unknown scenario is a usage error that lists the available scenarios", () => {
  const main = new URL("../../src/main.ts", import.meta.url).pathname;
  const { status, stderr } = spawnSync(process.execPath, [main, "--scenario", "nosuch"], { encoding: "utf8" });
  expect(status).toBe(64);
  expect(stderr).toMatch(/^there is no scenario nosuch; there are: all, .*power-loss/);
});
