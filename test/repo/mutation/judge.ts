/** Runs one kind of trial: first on the unmutated code, and then for each mutant those trials that reached it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import type { Job, TrialRecord } from "./job.ts";

export interface JudgeInit {
  readonly root: string;
  /** A temporary directory, which the caller removes. */
  readonly directory: string;
  readonly sources: Job["sources"];
  readonly runner: "run-unit-tests.ts" | "run-simulations.ts";
  readonly trials: readonly string[];
  /** Limit on the CPU time that the trials of one mutant took on the unmutated code. */
  readonly budgetMs: number;
}

export type Verdict = "caught" | "timed out" | "survived" | "not reached";

/** CPU time for starting a runner and compiling the code. */
const startSeconds = 12;

export class Judge {
  readonly #init: JudgeInit;
  #baseline: readonly TrialRecord[] = [];

  constructor(init: JudgeInit) {
    this.#init = init;
  }

  /** Runs every trial without a mutant. Returns the output if one fails. */
  async verify(): Promise<string | undefined> {
    if (this.#init.trials.length === 0) return undefined;
    const { status, output, records } = await this.#run(undefined, this.#init.trials, 3_600);
    this.#baseline = records;
    return status === 0 ? undefined : output;
  }

  async judge(mutant: number): Promise<Verdict> {
    const chosen = chooseTrials(this.#baseline, mutant, this.#init.budgetMs);
    if (chosen.length === 0) return "not reached";
    // Limit CPU time rather than elapsed time, or a busy machine would make survivors look caught.
    const cpuSeconds = startSeconds + Math.ceil((3 * chosen.reduce((sum, { cpuMs }) => sum + cpuMs, 0)) / 1000);
    const trials = chosen.flatMap(({ trial }) => trial ?? []);
    const { status, signal } = await this.#run(mutant, trials, cpuSeconds);
    if (status === 0) return "survived";
    return signal === "SIGXCPU" ? "timed out" : "caught";
  }

  async #run(mutant: number | undefined, trials: readonly string[], cpuSeconds: number) {
    const { root, directory, sources, runner } = this.#init;
    const own = mkdtempSync(join(directory, "job-"));
    const job: Job = { sources, mutant, trials, records: join(own, "records") };
    writeFileSync(job.records, "");
    writeFileSync(join(own, "job"), JSON.stringify(job));
    const here = (name: string) => fileURLToPath(new URL(name, import.meta.url));
    const node = [process.execPath, "--max-old-space-size=1024", "--import", here("load-hook.ts"), here(runner)];
    const child = spawn("sh", ["-c", `ulimit -c 0; ulimit -S -t ${cpuSeconds}; exec "$@" 2>&1`, "sh", ...node], {
      cwd: root,
      env: { ...process.env, MUTATION_JOB: join(own, "job"), NODE_COMPILE_CACHE: join(directory, "cache") },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [output, [status, signal]] = await Promise.all([text(child.stdout), once(child, "close")]);
    const lines = readFileSync(job.records, "utf8").split("\n").slice(0, -1);
    return { status, signal, output, records: lines.map((line): TrialRecord => JSON.parse(line)) };
  }
}

/**
 * Returns the trials that reach the mutant, within the budget. Seeds come last, because only an oracle can fail them.
 * Otherwise the trials with the most hits for their cost come first.
 */
export function chooseTrials(baseline: readonly TrialRecord[], mutant: number, budgetMs: number): TrialRecord[] {
  const affectsAll = baseline.some(({ trial, hits }) => trial === undefined && mutant in hits);
  const isSeed = ({ trial }: TrialRecord) => Number(trial?.startsWith("--seed "));
  const worth = ({ hits, cpuMs }: TrialRecord) => Math.log2(2 + (hits[mutant] ?? 0)) / (1 + cpuMs);
  const reaching = baseline
    .filter(({ trial, hits }) => trial !== undefined && (affectsAll || mutant in hits))
    .sort((a, b) => isSeed(a) - isSeed(b) || worth(b) - worth(a));
  const chosen: TrialRecord[] = [];
  let spentMs = 0;
  for (const record of reaching) {
    if (spentMs >= budgetMs) break;
    spentMs += record.cpuMs;
    chosen.push(record);
  }
  return chosen;
}
