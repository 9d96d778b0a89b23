import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { inLoopbackNamespace } from "../../support/loopback-namespace.ts";
import { exitOnHelp } from "../script-help.ts";
import { unmet } from "./prerequisites.ts";
import { requireSuites, suiteList, suites, tiers } from "./suites.ts";

exitOnHelp(`Usage: npm run test:extended -- SUITE... [--strict] [VITEST ARGUMENTS]
Runs test suites. With --strict, a skipped test fails the run. The first name may be quick, which adds the tiers that
are not named, without their slow files.

${suiteList(suites)}`);

const args = process.argv.slice(2);
// The first argument must name a suite. Options and file filters follow the suite names.
const end = args.findIndex((arg, index) => arg.startsWith("-") || (index > 0 && !Object.hasOwn(suites, arg)));
const given = end < 0 ? args : args.slice(0, end);
const names = given[0] === "quick" ? [...new Set([...Object.keys(tiers), ...given.slice(1)])] : given;
process.env.TEST_QUICK_TIERS = names.filter((name) => name !== "unit" && !given.includes(name)).join(" ");
requireSuites(names, "test:extended");

const vitest = [
  process.execPath,
  fileURLToPath(new URL("../../../node_modules/vitest/vitest.mjs", import.meta.url)),
  "run",
  ...names.map((name) => `--project=${name}`),
  ...args.slice(given.length).map((arg) => (arg === "--strict" ? "--mode=strict" : arg)),
];
// Run under tini as a subreaper. Tests kill whole hosts, which would never disappear if pid 1 did not reap orphans, as
// in many containers.
const tini = "/usr/bin/tini";
const isolated = names.every((name) => suites[name]?.loopbackOnly && unmet(suites[name].needs) === undefined);
const command = isolated ? inLoopbackNamespace(vitest) : vitest;
if (existsSync(tini)) process.execve?.(tini, [tini, "-s", "--", ...command], process.env);
else process.execve?.(process.execPath, vitest, process.env);
throw new Error("The tests need Linux and Node 24: run them through npm, after npm ci");
