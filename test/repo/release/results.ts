import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

interface Subject {
  readonly name: string;
  /** A result counts only for the inputs with this digest. */
  readonly digest: string;
  readonly seed?: number;
}

export interface Attempt {
  readonly digest: string;
  readonly outcome: "passed" | "FAILED" | "not verified" | "stopped";
  readonly seconds: number;
  /** Why tests were skipped. */
  readonly reasons: readonly string[];
  readonly log: string;
}

/** Keeps the attempts and logs of each step in a directory of its own. */
export class Results {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  nextLog(step: Subject): string {
    mkdirSync(join(this.#directory, step.name), { recursive: true });
    return join(this.#directory, step.name, `${this.#all(step).length + 1}.log`);
  }

  add(step: Subject, attempt: Attempt): void {
    const file = this.#fileOf(step);
    writeFileSync(`${file}.new`, JSON.stringify({ version: 2, attempts: [...this.#all(step), attempt] }));
    renameSync(`${file}.new`, file);
  }

  attempts(step: Subject): readonly Attempt[] {
    return this.#all(step).filter(({ digest }) => digest === step.digest);
  }

  /** The outcome of the last attempt that ran to its end. */
  outcome(step: Subject): Attempt["outcome"] | "not run" {
    return lastOutcome(this.attempts(step));
  }

  /** Returns the steps that have not passed. Those that failed last time, with whatever inputs, come first. */
  pending<T extends Subject>(steps: readonly T[]): T[] {
    const open = steps.filter((step) => this.outcome(step) !== "passed");
    const failed = open.filter((step) => lastOutcome(this.#all(step)) === "FAILED");
    const unverified = open.filter((step) => this.outcome(step) === "not verified");
    return [...new Set([...failed, ...open.filter((step) => !unverified.includes(step)), ...unverified])];
  }

  /** A pass does not hide an earlier failure, because a test that fails now and then is a defect. */
  table(steps: readonly Subject[]): string {
    const rows = steps.map((step) => {
      const attempts = this.attempts(step);
      const result = attempts.map(({ outcome }) => outcome).join(", then ") || "not run";
      const { seconds = "", reasons = [] } = attempts.at(-1) ?? {};
      return `| ${step.name} | ${[result, ...reasons].join(": ")} | ${seconds} | ${step.seed ?? ""} |`;
    });
    const counts = [...Map.groupBy(steps, (step) => this.outcome(step))].map(([name, all]) => `${all.length} ${name}`);
    return ["| Step | Result | Seconds | Seed |", "|---|---|---|---|", ...rows, "", counts.join(", ")].join("\n");
  }

  #fileOf({ name }: Subject): string {
    return join(this.#directory, name, "attempts.json");
  }

  #all(step: Subject): readonly Attempt[] {
    return existsSync(this.#fileOf(step)) ? JSON.parse(readFileSync(this.#fileOf(step), "utf8")).attempts : [];
  }
}

function lastOutcome(attempts: readonly Attempt[]) {
  return attempts.findLast(({ outcome }) => outcome !== "stopped")?.outcome ?? "not run";
}
