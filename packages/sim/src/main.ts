import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { formatDuration } from "@berth/model";
import { measure, measurementNames } from "./measure/measure.ts";
import { mutantNamed, mutants, runMutant } from "./mutants/all.ts";
import { scenarioDirectory, scenarioNames } from "./scenario/directories.ts";
import { checkScenario } from "./scenario/scenario.ts";
import { generateFleet } from "./seeds/generate-fleet.ts";
import { type GeneratorOptions, replayCommand, switches } from "./seeds/generator-options.ts";
import { type ManySeeds, runManySeeds } from "./seeds/many-seeds.ts";
import { runFleet } from "./seeds/run-fleet.ts";
import { describeFailure, fleetText, runSeed, shorten } from "./seeds/seed-run.ts";
import type { SeedTotals } from "./seeds/seed-worker.ts";
import { SimulationLog } from "./time/simulation-log.ts";
import type { ProfileName, Timing } from "./world/fleet-spec.ts";

/** The simulator's command line. Exit codes: 0 success, 1 a violation, 64 invalid usage. */
const usage = `usage: npm run sim -- [options]
  --seed N [--hosts H]           run one fleet and print its log
  --seed S --seeds K             run K fleets from seed S; stop at the first violation and print its replay command
  --seed random                  draw the seed, or the first seed, at random and print it
  --profile P --timing T         fix the profile (such as lan-guarded) or the timing (ordinary adversarial)
${switches.map(({ flag, adds }) => `  --${flag.padEnd(29)}add ${adds}`).join("\n")}
  --no-OPTION                    with --mixed: never choose that option
  --keep-going                   with --seeds: print each failing seed at once, continue, and list them all at the end
  --shorten                      with --seed: print the shortest trace of the violation instead of the log
  --jobs J                       number of threads; default: all cores when there are many seeds
  --scenario NAME|all [--update] run a scenario and compare its log with the golden log (or rewrite that)
  --mutant NAME|all              run a weakened protocol until the oracle catches it
  --list                         list scenarios, mutants and measurements
  measure NAME|all               ${measurementNames.join(", ")}`;

// Exit when the reader closes the pipe, as in `measure outages | head`.
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  if (error.code !== "EPIPE") throw error;
  process.exit();
});

const { values, positionals } = readArguments();
process.exitCode = await main();

async function main(): Promise<number> {
  if (values.help === true) return print(usage, 0);
  if (values.list === true) return list();
  if (positionals[0] === "measure")
    return measure(positionals[1] ?? "all", (line) => process.stdout.write(`${line}\n`));
  if (values.scenario !== undefined) return scenarios(values.scenario, values.update === true);
  if (values.mutant !== undefined) return mutantRuns(values.mutant);
  if (values.seeds !== undefined) return seeds(toNumber("seeds", values.seeds));
  if (values.seed !== undefined && values.shorten === true) return shortestTrace(toSeed(values.seed));
  if (values.seed !== undefined) return oneSeed(toSeed(values.seed));
  return print(usage, 64);
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      allowNegative: true,
      options: {
        seed: { type: "string" },
        seeds: { type: "string" },
        hosts: { type: "string" },
        profile: { type: "string" },
        timing: { type: "string" },
        ...Object.fromEntries(switches.map(({ flag }) => [flag, { type: "boolean" } as const])),
        "keep-going": { type: "boolean" },
        shorten: { type: "boolean" },
        jobs: { type: "string" },
        scenario: { type: "string" },
        mutant: { type: "string" },
        update: { type: "boolean" },
        list: { type: "boolean" },
        help: { type: "boolean" },
      },
    });
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n${usage}\n`);
    process.exit(64);
  }
}

function generatorOptions(): GeneratorOptions {
  return {
    ...(values.hosts === undefined ? {} : { hosts: toNumber("hosts", values.hosts) }),
    ...(values.profile === undefined ? {} : { profile: values.profile as ProfileName }),
    ...(values.timing === undefined ? {} : { timing: values.timing as Timing }),
    ...Object.fromEntries(
      switches.filter(({ flag }) => flag in values).map(({ name, flag }) => [name, Reflect.get(values, flag)]),
    ),
  };
}

function oneSeed(seed: number): number {
  const spec = generateFleet(seed, generatorOptions());
  const log = new SimulationLog();
  const result = runFleet(spec, { log });
  print(`${fleetText(spec)}\n${log.render()}`, 0);
  print(
    `trace ${result.traceHash}: ${result.events} events in ${(result.virtualMs / 1000).toFixed(0)} virtual seconds`,
    0,
  );
  if (result.violation === undefined) return print("no violation", 0);
  return print(`${result.violation.code}: ${result.violation.text}`, 1);
}

async function seeds(count: number): Promise<number> {
  const first = values.seed === undefined ? 1 : toSeed(values.seed);
  const jobs = values.jobs === undefined ? {} : { jobs: toNumber("jobs", values.jobs) };
  let lastProgressMs = 0;
  const keepGoing = values["keep-going"] === true;
  const onProgress = (soFar: ManySeeds, latest: SeedTotals): void => {
    if (keepGoing) for (const failure of latest.failures) process.stderr.write(`${failureText(failure)}\n`);
    if (soFar.realMs - lastProgressMs < 5000 || soFar.ran >= count) return;
    lastProgressMs = soFar.realMs;
    const leftS = ((soFar.realMs / soFar.ran) * (count - soFar.ran)) / 1000;
    process.stderr.write(`${soFar.ran} of ${count} fleets, ${speed(soFar)}, about ${formatDuration(leftS)} left\n`);
  };
  const totals = await runManySeeds({
    first,
    count,
    generatorOptions: generatorOptions(),
    keepGoing,
    onProgress,
    ...jobs,
  });
  const { failures } = totals;
  if (failures[0] !== undefined && !keepGoing) {
    process.stderr.write(`seed ${failures[0].seed} failed; looking for the shortest trace\n`);
    shortestTrace(failures[0].seed);
    return 1;
  }
  const days = (totals.virtualMs / 86_400_000).toFixed(2);
  const verdict = failures.length === 0 ? "no violation" : `${failures.length} with a violation`;
  print(
    `${totals.ran} fleets (seeds ${first} to ${first + count - 1}), ${days} virtual days, ${totals.takeovers} failovers, ${totals.events} events: ${verdict}; ${speed(totals)}, ${formatDuration(totals.realMs / 1000)}`,
    0,
  );
  if (totals.data.windowsMs.length > 0) print(windowText(totals), 0);
  const causes = Object.entries(totals.causes).map(([cause, times]) => `  ${cause}: ${times}`);
  print(["causes of guest pauses and terminations:", ...causes.sort()].join("\n"), 0);
  if (failures.length === 0) return 0;
  return print(
    [...failures.map(failureText), `replay: ${replayCommand("SEED", generatorOptions())} --shorten`].join("\n"),
    1,
  );
}

function failureText({ seed, violation }: SeedTotals["failures"][number]): string {
  return `seed ${seed}: ${violation.code}: ${violation.text.split("\n", 1)[0]}`;
}

function shortestTrace(seed: number): number {
  const failure = runSeed(seed, generatorOptions());
  if (failure === undefined) return print(`seed ${seed} has no violation in this run`, 0);
  return print(describeFailure(shorten(failure), replayCommand(seed, generatorOptions())), 1);
}

function scenarios(name: string, update: boolean): number {
  let failed = 0;
  if (name !== "all" && !scenarioNames().includes(name)) {
    process.stderr.write(`there is no scenario ${name}; there are: all, ${scenarioNames().join(", ")}\n`);
    return 64;
  }
  for (const each of name === "all" ? scenarioNames() : [name]) {
    const failures = checkScenario(scenarioDirectory(each), update);
    if (failures.length === 0) print(`ok    ${each}`, 0);
    else {
      failed += 1;
      print(`FAIL  ${each}\n  ${failures.join("\n  ")}`, 0);
    }
  }
  return failed === 0 ? 0 : 1;
}

function mutantRuns(name: string): number {
  let survived = 0;
  for (const mutant of name === "all" ? mutants : [mutantNamed(name)]) {
    const outcome = runMutant(mutant);
    if (outcome.caught) print(`caught    ${mutant.name}: ${outcome.text}`, 0);
    else {
      survived += 1;
      print(`SURVIVED  ${mutant.name}: ${outcome.text}`, 0);
    }
  }
  return survived === 0 ? 0 : 1;
}

function list(): number {
  print(`scenarios:\n  ${scenarioNames().join("\n  ")}`, 0);
  print(`mutants:\n  ${mutants.map(({ name, weakens }) => `${name}: ${weakens}`).join("\n  ")}`, 0);
  return print(`measurements:\n  ${measurementNames.join("\n  ")}`, 0);
}

function windowText({ data }: ManySeeds): string {
  const sorted = data.windowsMs.toSorted((a, b) => a - b);
  const at = (share: number) => `${Math.round(sorted[Math.ceil(share * sorted.length) - 1] ?? 0)} ms`;
  const sizes = `median ${at(0.5)}, 90th percentile ${at(0.9)}, longest ${at(1)}`;
  return `time until a quorum had the state record, for ${sorted.length} data changes: ${sizes}; ${data.staleInWindow} starts on stale data within that window`;
}

function speed(totals: ManySeeds): string {
  return `${Math.round(totals.virtualMs / totals.realMs)} virtual seconds per second`;
}

function toSeed(text: string): number {
  if (text !== "random") return toNumber("seed", text);
  const seed = randomInt(1, 1_000_000_000);
  print(`random seed: ${seed}`, 0);
  return seed;
}

function toNumber(option: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  process.stderr.write(`--${option} needs a number, not "${text}"\n`);
  process.exit(64);
}

function print(text: string, code: number): number {
  process.stdout.write(`${text}\n`);
  return code;
}
