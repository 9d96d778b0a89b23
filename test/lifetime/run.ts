/** Runs one sequence on a new fleet. */
import { writeFileSync } from "node:fs";
import { SeededChoice } from "../chaos/seeded-choice.ts";
import { knownFailure } from "./known-failures.ts";
import { Life, type Outcome } from "./life.ts";
import { type Condition, type Layout, Model } from "./oracle/model.ts";
import { type Sequence, sequenceText } from "./sequence.ts";
import { Site } from "./site/site.ts";
import { nextRecovery } from "./steps/all-steps.ts";
import { applies, type Step, stepText } from "./steps/step.ts";
import { Swarm } from "./steps/swarm.ts";

export interface Failure {
  readonly rule: string;
  readonly text: string;
  /** The number of steps that had begun. */
  readonly after: number;
  readonly known: string | undefined;
}

export interface Performed {
  readonly step: Step;
  readonly conditions: readonly Condition[];
  readonly outcome: Outcome;
}

export interface Result extends Sequence {
  readonly performed: readonly Performed[];
  readonly failures: readonly Failure[];
  /** How often a guest has got its disks from a backup. */
  readonly restores: number;
}

export interface RunOptions {
  /** The checkout whose agents and commands are tested. @default this one */
  readonly checkout?: string | undefined;
  readonly print: (line: string) => void;
}

/** The steps also depend on where Berth places the guests, so only the printed sequence replays a run exactly. */
export function runSeed(
  seed: number,
  length: number,
  storage: Layout["storage"],
  options: RunOptions,
): Promise<Result> {
  const random = new SeededChoice(seed, 0);
  const layout: Layout = {
    settings: seed % 2 === 0 || storage === "drbd" ? "defaults" : "production",
    third: seed % 4 < 2 && storage !== "drbd" ? "hypervisor" : "witness",
    storage,
  };
  return run(layout, options, function* (model) {
    const swarm = new Swarm(random, model);
    options.print(`# Topics: ${swarm.topics.join(", ")}`);
    for (let count = 0; count < length; count++) yield swarm.draw();
  });
}

export function replay({ layout, steps }: Sequence, options: RunOptions): Promise<Result> {
  return run(layout, options, function* (model) {
    for (const step of steps)
      if (applies(step, model)) yield step;
      else options.print(`# skipped: ${stepText(step)}`);
  });
}

function* withRecovery(steps: Iterable<Step>, model: Model): Iterable<Step> {
  yield* steps;
  for (let [step, count] = [nextRecovery(model), 0]; step !== undefined; step = nextRecovery(model)) {
    if (++count > 30) throw new Error("the conditions cannot be ended");
    yield step;
  }
}

async function run(
  layout: Layout,
  { checkout, print }: RunOptions,
  source: (model: Model) => Iterable<Step>,
): Promise<Result> {
  const [steps, performed, failures]: [Step[], Performed[], Failure[]] = [[], [], []];
  const report = (rule: string, details: string) => {
    const text = details.replace(/\s+/g, " ").trim();
    if (failures.some((earlier) => earlier.text === text)) return;
    const known = knownFailure(`${steps.slice(-1).map(stepText)}: ${rule}: ${text}`);
    failures.push({ rule, text, known, after: steps.length });
    print(`# ${known ? "Known failure" : "FAILED"} in the next step: ${rule}: ${text}`);
  };
  const model = new Model(layout);
  await using site = await Site.start(model, checkout);
  print(sequenceText({ layout, steps }).trim());
  try {
    using life = new Life(site, model, report);
    await life.begin();
    for (const step of withRecovery(source(model), model)) {
      const [conditions, startMs] = [model.conditions(step.values.guest), performance.now()];
      steps.push(step);
      const outcome = await life.perform(step);
      performed.push({ step, conditions, outcome });
      const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
      print(`${stepText(step).padEnd(60)} # ${[`${outcome} in ${seconds} s`, ...conditions].join(", ")}`);
    }
    await life.finish();
  } catch (error) {
    report("stuck", (error as Error).message);
    print(steps.slice(performed.length).map(stepText).join() || "# the final checks");
    for (const host of model.availableHypervisors.filter((name) => site.host(name).isUp))
      for (const line of ["status", ...[...model.guests.keys()].map((name) => `explain ${name}`)])
        await site.berth(host, line);
  }
  if (failures.some(({ known }) => !known)) {
    const file = `${site.equipment.folder}/sequence.txt`;
    writeFileSync(file, sequenceText({ layout, steps }));
    site.equipment.keepLogs();
    print(
      `# logs: ${site.equipment.folder}\n# To replay it: npm run lifetime -- ${checkout ? `--checkout ${checkout} ` : ""}${file}`,
    );
  }
  return { layout, steps, performed, failures, restores: model.restores };
}
