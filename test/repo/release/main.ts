import { spawnSync } from "node:child_process";
import { homedir } from "node:os";
import { join } from "node:path";
import { exitOnHelp } from "../script-help.ts";
import { buildOnce } from "../setup/build-once.ts";
import { git } from "../setup/checkout.ts";
import { durationsPath, type Measurement, readDurations, updateDurations } from "../setup/durations.ts";
import { Results } from "./results.ts";
import { fitting } from "./rotation.ts";
import { runSteps, type Step, tableBeside } from "./run-steps.ts";
import { releaseSteps, rotationSteps } from "./steps.ts";

exitOnHelp(`Usage: npm run test:release -- [STEP...] [--minutes N] [--table]
Verifies a commit with every suite, skips the steps that have passed with the same inputs, and updates
${durationsPath}. See docs/internals/testing.md.
  STEP...      run only these steps, suites or files, such as: simulator differential
  --minutes N  run the most overdue files that CI leaves out, and stop N minutes after the set-up
  --table      run nothing, and list the steps with their results`);

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

const words = process.argv.slice(2).filter((word) => word !== "--table");
const isRotation = words.includes("--minutes");
const limitSeconds = isRotation ? 60 * Number(words.splice(words.indexOf("--minutes"), 2)[1]) : Infinity;
if (isRotation && !(limitSeconds >= 60 && limitSeconds <= 600_000)) refuse("--minutes needs a number from 1 to 10000.");

const commit = git("rev-parse", "HEAD");
const directory = join(process.env.XDG_STATE_HOME || join(homedir(), ".local/state"), "berth/release");
const results = new Results(directory);
const steps = isRotation ? rotationSteps() : releaseSteps(directory);

const isNamed = ({ name, suite }: Step, word: string) => [name, suite].includes(word) || name.startsWith(`${word}-`);
const unknown = words.find((word) => !steps.some((step) => isNamed(step, word)));
if (unknown !== undefined)
  refuse(
    `There is no step "${unknown}"${isRotation ? " outside CI's gate" : ""}. \`npm run test:release -- --table\` lists the steps.`,
  );
const chosen = steps.filter((step) => words.length === 0 || words.some((word) => isNamed(step, word)));
const planned = fitting(results.pending(chosen), limitSeconds);

const isComplete = process.argv.includes("--table") || planned.length === 0 || (await run());
console.log(`Commit ${commit}; the logs are in ${directory}.\n\n${results.table(isRotation ? planned : chosen)}`);
const failures = isRotation ? ["FAILED"] : ["FAILED", "not run"];
process.exitCode = isComplete && !planned.some((step) => failures.includes(results.outcome(step))) ? 0 : 1;

/** @returns false if the run was interrupted */
async function run(): Promise<boolean> {
  if (hasCheckoutChanged()) process.exit(2);
  const suites = [...new Set(planned.map(({ suite = "system" }) => suite))];
  // An installation during a step would break its systemd hosts. A step that lacks a package fails, and names it.
  spawnSync("npm", ["run", "-s", "test:setup", "--", ...suites], { stdio: "inherit" });
  buildOnce(suites);

  const interruption = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort());
  const endSeconds = process.uptime() + limitSeconds;
  const deadline = isRotation ? [AbortSignal.timeout(Math.round(1_000 * limitSeconds))] : [];
  await runSteps(planned, {
    results,
    signal: AbortSignal.any([interruption.signal, ...deadline]),
    mayStart({ seconds = 0 }) {
      if (hasCheckoutChanged()) interruption.abort();
      return !interruption.signal.aborted && process.uptime() + seconds < endSeconds;
    },
    print: console.error,
  });
  recordDurations();
  return !interruption.signal.aborted;
}

function hasCheckoutChanged(): boolean {
  if (git("status", "--porcelain", "--", `:!${durationsPath}`) === "" && git("rev-parse", "HEAD") === commit)
    return false;
  console.error(`The checkout differs from ${commit}. Commit the changes, or use a separate clone.`);
  return true;
}

function recordDurations(): void {
  const rows = new Map<string, Measurement>(readDurations());
  for (const step of chosen.filter(({ suite }) => suite !== undefined)) {
    const attempt = results.attempts(step).at(-1);
    if (attempt === undefined || attempt.outcome === "FAILED") continue;
    const measured = readDurations(tableBeside(attempt.log)).get(step.name);
    if (measured !== undefined) rows.set(step.name, measured);
    // Without this lower bound, a file that is longer than a rotation would use up every one.
    else if (attempt.outcome === "stopped" && rows.get(step.name)?.commit === undefined)
      rows.set(step.name, {
        seconds: Math.max(attempt.seconds, step.seconds ?? 0),
        cpuSeconds: undefined,
        commit: undefined,
      });
  }
  updateDurations(rows);
}
