/** The exchange between the command and the processes that run its trials. A trial is a test file, scenario or seed. */
import { appendFileSync, readFileSync } from "node:fs";

export interface Job {
  /** The instrumented text of each mutated file, by URL. */
  readonly sources: Readonly<Record<string, string>>;
  /** The mutant to switch on, if any. */
  readonly mutant: number | undefined;
  readonly trials: readonly string[];
  /** The file that receives one {@link TrialRecord} per line. */
  readonly records: string;
}

export interface TrialRecord {
  /** Absent for code that ran between trials, such as a module's top level, and so may affect all of them. */
  readonly trial?: string;
  readonly cpuMs: number;
  readonly hits: Readonly<Record<number, number>>;
}

export function readJob(): Job {
  return JSON.parse(readFileSync(process.env.MUTATION_JOB ?? "", "utf8"));
}

export function writeRecord({ records }: Job, record: TrialRecord): void {
  appendFileSync(records, `${JSON.stringify(record)}\n`);
}
