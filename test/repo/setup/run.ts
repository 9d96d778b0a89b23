import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { inLoopbackNamespace } from "../../support/loopback-namespace.ts";
import { exitOnHelp } from "../script-help.ts";
import { buildOnce } from "./build-once.ts";
import { checkout } from "./checkout.ts";
import { committedTable, durationsPath } from "./durations.ts";
import { unmet } from "./prerequisites.ts";
import { filesIn } from "./schedule.ts";
import { requireSuites, selectors, suiteList, suites } from "./suites.ts";

exitOnHelp(`Usage: npm run test:extended -- SUITE... [--strict] [--record] [VITEST ARGUMENTS]
Runs test suites. With --strict, a skipped test fails the run. With --record, the files that pass are written to
${durationsPath}.

${suiteList(selectors)}`);

const args = process.argv.slice(2).filter((arg) => arg !== "--record");
// The first argument must name a suite. Options and file filters follow the suite names.
const end = args.findIndex((arg, index) => arg.startsWith("-") || (index > 0 && !Object.hasOwn(selectors, arg)));
const names = end < 0 ? args : args.slice(0, end);
requireSuites(names, "test:extended");
process.env.TEST_SELECTION = names.join(" ");
if (process.argv.includes("--record")) process.env.TEST_TABLE = committedTable;
buildOnce(filesIn(names).map(({ suite }) => suite));

const vitest = [
  join(checkout, "node_modules/vitest/vitest.mjs"),
  "run",
  ...args.slice(names.length).map((arg) => (arg === "--strict" ? "--mode=strict" : arg)),
];
// Run under tini as a subreaper. Tests kill whole hosts, which would never disappear if pid 1 did not reap orphans, as
// in many containers.
const tini = "/usr/bin/tini";
const isolated = names.every((name) => suites[name]?.loopbackOnly && unmet(suites[name].needs) === undefined);
const command = [process.execPath, ...vitest];
const child = existsSync(tini)
  ? spawn(tini, ["-s", "--", ...(isolated ? inLoopbackNamespace(command) : command)], { stdio: "inherit" })
  : spawn(process.execPath, vitest, { stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
const [status] = await once(child, "exit");
process.exitCode = status ?? 1;
