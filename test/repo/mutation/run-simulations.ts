/** Runs a job's trials, `--scenario NAME` or `--seed N --OPTION...`, up to the first failure. */
import { scenarioDirectory } from "../../../packages/sim/src/scenario/directories.ts";
import { checkScenario } from "../../../packages/sim/src/scenario/scenario.ts";
import { runSeed } from "../../../packages/sim/src/seeds/seed-run.ts";
import { beginTrial, job } from "./load-hook.ts";

function failureOf(trial: string): string | undefined {
  const [kind, value = "", ...flags] = trial.split(" ");
  if (kind === "--scenario") return checkScenario(scenarioDirectory(value), false)[0];
  const options = Object.fromEntries(flags.map((flag) => [flag.slice("--".length), true]));
  return runSeed(Number(value), options)?.violation.text;
}

for (const trial of job.trials) {
  const end = beginTrial(trial);
  const failure = failureOf(trial);
  if (failure !== undefined) {
    console.error(`npm run sim -- ${trial}: ${failure}`);
    process.exit(1);
  }
  end();
}
