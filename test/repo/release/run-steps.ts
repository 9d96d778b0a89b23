import { spawnSync } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Step {
  readonly name: string;
  readonly script: string;
  readonly seed?: number;
}

interface Attempt {
  readonly passed: boolean;
  readonly seconds: number;
}

function attemptsOf(directory: string, { name }: Step): readonly Attempt[] {
  const file = join(directory, `${name}.json`);
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")).attempts : [];
}

export function hasPassed(directory: string, step: Step): boolean {
  return attemptsOf(directory, step).at(-1)?.passed === true;
}

/** Runs the steps that have not passed yet. An interrupt also ends this process, so that step leaves no result. */
export function runSteps(directory: string, steps: readonly Step[], say: (line: string) => void): void {
  for (const step of steps.filter((each) => !hasPassed(directory, each))) {
    const earlier = attemptsOf(directory, step);
    const [file, log] = [
      join(directory, `${step.name}.json`),
      join(directory, `${step.name}.${earlier.length + 1}.log`),
    ];
    say(`${step.name}: ${step.script} > ${log}`);
    const [output, beganMs] = [openSync(log, "w"), performance.now()];
    const { status } = spawnSync("sh", ["-c", step.script], { stdio: ["ignore", output, output] });
    closeSync(output);
    const attempt: Attempt = { passed: status === 0, seconds: Math.round((performance.now() - beganMs) / 1000) };
    writeFileSync(`${file}.new`, JSON.stringify({ version: 1, attempts: [...earlier, attempt] }));
    renameSync(`${file}.new`, file);
  }
}

/** A pass does not hide an earlier failure, because a test that fails now and then is a defect. */
export function resultTable(directory: string, steps: readonly Step[]): string {
  const rows = steps.map((step) => {
    const attempts = attemptsOf(directory, step);
    const result = attempts.map(({ passed }) => (passed ? "passed" : "FAILED")).join(", then ") || "not run";
    return `| ${step.name} | ${result} | ${attempts.at(-1)?.seconds ?? ""} | ${step.seed ?? ""} |`;
  });
  return ["| Step | Result | Seconds | Seed |", "|---|---|---|---|", ...rows].join("\n");
}
