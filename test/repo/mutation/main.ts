/** Mutation testing. Exit codes: 0 enough mutants were caught, 1 too few, 2 the unmutated code fails, 64 usage. */

import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { scenarioNames } from "../../../packages/sim/src/scenario/directories.ts";
import { exitOnHelp } from "../script-help.ts";
import { listFiles } from "../tidy/source-file.ts";
import { defaultTargets, drawMutants, readTargets, ruleTargets } from "./draw.ts";
import { Judge, type Verdict } from "./judge.ts";
import { instrument, type Mutant } from "./mutants.ts";

const usage = `usage: npm run mutation -- [options] [FILE|DIRECTORY|GLOB...]
  FILE...      sources of packages/records or packages/claims; default: the record, start, replica and stop code
  --seed N     the seed of the draw; default: a random one, which is printed
  --count N    the number of mutants; default: 400, or only the first 100 if they leave at most 5 survivors
  --seeds N    the number of simulator seeds, of which each mutant gets those that reach it; default: 200
  --rules      judge every mutant of the safety rules, or of FILE, by each file's own test; none may survive
  --unit-only  run no scenarios and no seeds
  --jobs N     the number of mutants that are judged at a time; default: one per core`;

exitOnHelp(usage);

const seedOptions = ["--data", "--replicas", "--commands", "--mixed", "--mixed --data"];
const root = fileURLToPath(new URL("../../..", import.meta.url));

const { values, positionals } = readArguments();
const { rules = false } = values;
const isUnitOnly = rules || values["unit-only"] === true;
const requiredPercent = rules ? 100 : 90;
const seed = toNumber("seed", values.seed, randomInt(1_000_000_000));
const jobs = Math.max(1, toNumber("jobs", values.jobs, availableParallelism()));
const seeds = toNumber("seeds", values.seeds, 200);
const targets = positionals.map((path) => relative(root, path));
for (const target of targets) if (readTargets(root, [target]).length === 0) refuse(`${target} matches no source file`);
const files = readTargets(root, targets.length > 0 ? targets : rules ? ruleTargets : defaultTargets);
const mutants = drawMutants(
  files,
  seed,
  toNumber("count", values.count, rules ? Number.POSITIVE_INFINITY : 400),
  rules,
);
if (mutants.length === 0) refuse("there is nothing to mutate");
console.log(`${mutants.length} mutants from ${files.length} files, drawn with --seed ${seed}`);

const directory = mkdtempSync(join(tmpdir(), "berth-mutation-"));
process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
process.on("SIGINT", () => process.exit(130));
const sources = Object.fromEntries(
  files.map((file) => [pathToFileURL(join(root, file.path)).href, instrument(file, mutants)]),
);
const common = { root, directory, sources };
const unit = new Judge({ ...common, runner: "run-unit-tests.ts", trials: unitTests(), budgetMs: 20_000 });
const simulator = new Judge({ ...common, runner: "run-simulations.ts", trials: simulations(), budgetMs: 12_000 });

await inParallel([unit, simulator], async (judge) => {
  const failure = await judge.verify();
  if (failure === undefined) return;
  console.error(`The unmutated code fails:\n${failure}`);
  process.exitCode = 2;
});
if (process.exitCode === undefined) await judgeAll();

async function judgeAll(): Promise<void> {
  const survivors: string[] = [];
  let judged = 0;
  const judgeEach = (some: readonly Mutant[]) =>
    inParallel(some, async (mutant) => {
      const { isCaught, how } = await judge(mutant);
      const line = `${mutant.path}:${mutant.line}: ${mutant.change} (${how})`;
      console.log(`${isCaught ? "caught  " : "SURVIVED"}  ${line}`);
      if (!isCaught) survivors.push(line);
      judged += 1;
    });
  // A sample of 100 is too small to tell 92% from 88%, so it ends the run only if its result is clear.
  const sample = rules || values.count !== undefined ? mutants : drawMutants(files, seed, 100);
  await judgeEach(sample);
  if (survivors.length * 20 > judged)
    await judgeEach(mutants.filter(({ id }) => !sample.some((each) => each.id === id)));
  const caught = judged - survivors.length;
  if (survivors.length > 0) console.log(["", "survivors:", ...survivors.sort()].join("\n  "));
  console.log(`${caught} of ${judged} mutants caught with --seed ${seed}; ${requiredPercent}% are required`);
  process.exitCode = caught * 100 >= requiredPercent * judged ? 0 : 1;
}

async function judge({ id }: Mutant): Promise<{ isCaught: boolean; how: string }> {
  const catches = (verdict: Verdict) => verdict === "caught" || verdict === "timed out";
  const first = await unit.judge(id);
  if (catches(first) || isUnitOnly) return { isCaught: catches(first), how: `unit tests: ${first}` };
  const second = await simulator.judge(id);
  return { isCaught: catches(second), how: `unit tests: ${first}; simulator: ${second}` };
}

/** The tests of `records` also run the code of `claims`, but not the other way round. */
function unitTests(): string[] {
  const packages = mutants.some(({ path }) => path.startsWith("packages/claims/"))
    ? ["records", "claims"]
    : ["records"];
  return packages
    .flatMap((name) => listFiles(root, join(root, "packages", name, "test")))
    .filter((path) => /(?<!\.integration|\.system)\.test\.ts$/.test(path))
    .filter(
      (path) => !rules || files.some((file) => path === file.path.replace(/\/src\/(.*)\.ts$/, "/test/$1.test.ts")),
    );
}

function simulations(): string[] {
  if (isUnitOnly) return [];
  return [
    ...scenarioNames().map((name) => `--scenario ${name}`),
    ...Array.from({ length: seeds }, (_, index) => `--seed ${index + 1} ${seedOptions[index % seedOptions.length]}`),
  ];
}

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const left = items.values();
  const worker = async () => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: jobs }, worker));
}

function readArguments() {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  try {
    return parseArgs({
      allowPositionals: true,
      options: { seed: text, count: text, seeds: text, jobs: text, "unit-only": flag, rules: flag },
    });
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function toNumber(option: string, text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  return /^\d{1,15}$/.test(text) ? Number(text) : refuse(`--${option} needs a number, not "${text}"`);
}

function refuse(problem: string): never {
  console.error(`${problem}\n${usage}`);
  process.exit(64);
}
