import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { exitOnHelp } from "../script-help.ts";
import { suites } from "../setup/suites.ts";
import { hasPassed, resultTable, runSteps, type Step } from "./run-steps.ts";

exitOnHelp(`Usage: npm run test:release -- [STEP...] [--table]
Verifies a commit with every suite, and skips the steps that it has passed. See docs/testing.md.
  STEP...  run only these steps, such as: simulator differential
  --table  run nothing, and list the steps with their results`);

const git = (...args: string[]) => execFileSync("git", args, { encoding: "utf8" }).trim();

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

/** The long runs are split, so that an interruption loses little. */
function stepsOf(seed: number): readonly Step[] {
  const parts = (count: number) => Array.from({ length: count }, (_, index) => index);
  return [
    { name: "lint", script: "npm run -s lint && npm run -s types" },
    ...Object.keys(suites).map((name) => ({
      name,
      script: `npm run -s test:setup -- --strict ${name} && npm run -s test:extended -- ${name} --strict`,
    })),
    ...parts(10).map((part) => ({
      name: `simulator-${part + 1}`,
      seed: seed + 1_000 * part,
      script: `npm run -s sim -- --seed ${seed + 1_000 * part} --seeds 1000 --mixed --offline-changes --site --keep-going`,
    })),
    ...parts(4).map((part) => ({
      name: `chaos-${part + 1}`,
      seed,
      script: `npm run -s chaos -- --seed ${seed} --from ${25 * part} --episodes 25 --profile lan --moves --data`,
    })),
  ];
}

const commit = git("rev-parse", "HEAD");
const directory = join(process.env.XDG_STATE_HOME || join(homedir(), ".local/state"), "berth/release", commit);
const seedFile = join(directory, "seed");
mkdirSync(directory, { recursive: true });
// A repeated step keeps its seeds, so that a failure cannot be drawn away.
if (!existsSync(seedFile)) writeFileSync(seedFile, String(randomInt(1e9)));
const steps = stepsOf(Number(readFileSync(seedFile, "utf8")));

const words = process.argv.slice(2).filter((word) => word !== "--table");
const isNamed = ({ name }: Step, word: string) => name === word || name.startsWith(`${word}-`);
const unknown = words.find((word) => !steps.some((step) => isNamed(step, word)));
if (unknown !== undefined) refuse(`There is no step "${unknown}". \`npm run test:release -- --table\` lists them.`);
const chosen = steps.filter((step) => words.length === 0 || words.some((word) => isNamed(step, word)));

for (const step of process.argv.includes("--table") ? [] : chosen) {
  if (git("status", "--porcelain") !== "" || git("rev-parse", "HEAD") !== commit)
    refuse(
      `The checkout differs from ${commit}, to which the results belong. Commit the changes, or use a separate clone.`,
    );
  runSteps(directory, [step], console.error);
}
console.log(`Commit ${commit}; the logs are in ${directory}.\n\n${resultTable(directory, steps)}`);
process.exitCode = chosen.every((step) => hasPassed(directory, step)) ? 0 : 1;
