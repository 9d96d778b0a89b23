// @module-tag cfengine
import { spawn } from "node:child_process";
import { chmod, copyFile, mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import fc from "fast-check";
import { beforeAll, describe, expect, test } from "vitest";
import { Random } from "../../../../test/support/random.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { evaluatePolicy, type PolicyWorld } from "../../src/index.ts";
import { randomSite } from "../differential/site-generator.ts";
import { facts, worldOf } from "../evaluation-support.ts";
import { randomBundle } from "./random-evaluation.ts";

/** Runs the same policies through cf-agent and Berth, which must print the same reports in the same order. */

/** Set `BERTH_SEED` to generate other policies. */
const seed = Number(process.env.BERTH_SEED ?? 1);

const directory = suiteDirectory();

beforeAll(async () => {
  const directories = ["bin", "inputs", "outputs", "modules", "ppkeys", "state", "lastseen", "masterfiles"];
  for (const name of directories) await mkdir(join(directory, name), { mode: 0o700 });
  await copyFile("/usr/bin/cf-promises", join(directory, "bin", "cf-promises"));
  // Replace the built-in failsafe policy, which would try to contact a policy server.
  await writeFile(join(directory, "inputs", "failsafe.cf"), 'bundle agent main { reports: "refused"; }', {
    mode: 0o600,
  });
  await run("cf-key", []);
});

function run(command: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      env: { ...process.env, CFENGINE_TEST_OVERRIDE_WORKDIR: directory },
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    child.stdout.on("data", (bytes) => (output += bytes));
    child.stderr.on("data", (bytes) => (output += bytes));
    child.once("error", reject);
    child.once("close", () => resolve(output));
  });
}

/** Validates the policy first, because cf-agent would otherwise run its failsafe policy. */
async function reportsOfCfAgent(name: string, text: string): Promise<readonly string[]> {
  const path = join(directory, `${name}.cf`);
  await writeFile(path, text, { mode: 0o600 });
  await chmod(path, 0o600);
  const verdict = await run("cf-promises", ["-cf", path]);
  if (verdict.includes("There are") || verdict.includes("Fatal"))
    throw new Error(`cf-promises rejects ${name}:\n${verdict}\n${text}`);
  const output = await run("cf-agent", ["-Kf", path]);
  return output
    .split(/^R: /m)
    .slice(1)
    .map((each) => each.replace(/\n( *(error|warning|info): .*\n?)*$/, ""));
}

const world: PolicyWorld = worldOf({});

function ourReports(text: string, path = "/p.cf"): readonly string[] {
  const { reports, diagnostics } = evaluatePolicy({ entryFile: path, text, facts, world });
  expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
  return reports;
}

describe("cf-agent and Berth", () => {
  test("print the same reports for 200 random bundles with variables, classes, lists, guards and conditions", async () => {
    const names = Array.from({ length: 200 }, (_, index) => `b${index}`);
    const bundles = names.map(
      (name, index) => fc.sample(randomBundle(name), { numRuns: 1, seed: seed * 1000 + index })[0] ?? "",
    );
    const control = `body common control { bundlesequence => { ${names.map((name) => `"${name}"`).join(", ")} }; }\n`;
    const text = control + bundles.join("\n");
    const theirs = await reportsOfCfAgent("random", text);
    const ours = ourReports(text);
    for (const [index, name] of names.entries()) {
      const of = (reports: readonly string[]) => reports.filter((each) => each.startsWith(`${name}: `));
      expect(of(ours), `BERTH_SEED=${seed}\n${bundles[index]}`).toEqual(of(theirs));
    }
    expect(ours.length).toBeGreaterThan(150);
  });

  test("print the same reports for 50 random sites with interdependent bundles", async () => {
    const random = new Random(seed);
    const names = Array.from({ length: 50 }, (_, index) => `s${index}`);
    const control = `body common control { bundlesequence => { ${names.join(", ")} }; }\n`;
    const text = control + names.map((name) => randomSite(random, name)).join("");
    const theirs = await reportsOfCfAgent("sites", text);
    expect(theirs.length).toBeGreaterThan(400);
    expect(ourReports(text), `BERTH_SEED=${seed}`).toEqual(theirs);
  });

  test("print the same reports for each policy in fixtures/evaluation", async () => {
    const fixtures = new URL("../fixtures/evaluation/", import.meta.url);
    const names = (await readdir(fixtures)).filter((name) => name.endsWith(".cf"));
    for (const name of names) {
      const text = await readFile(new URL(name, fixtures), "utf8");
      const theirs = await reportsOfCfAgent(name.replace(/\.cf$/, ""), text);
      expect(ourReports(text, join(directory, name)), name).toEqual(theirs);
    }
    expect(names.length).toBeGreaterThan(4);
  });
});

test("CFEngine's key directory in the test's work directory is private", async () => {
  expect((await stat(join(directory, "ppkeys"))).mode & 0o077).toBe(0);
});
