import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import type { Attempt, Results } from "./results.ts";

export interface Step {
  readonly name: string;
  readonly script: string;
  readonly digest: string;
  readonly isAlone: boolean;
  /** How long the step took last time. */
  readonly seconds?: number | undefined;
  readonly suite?: string;
  readonly seed?: number;
}

export interface RunOptions {
  readonly results: Results;
  /** Stops the running steps, and starts no more. */
  readonly signal: AbortSignal;
  mayStart(step: Step): boolean;
  print(line: string): void;
}

/** The table in which a step's test runner leaves its measurement. */
export const tableBeside = (log: string) => `${log}.tsv`;

/** Runs the steps in order, two at a time unless one of them must be alone. */
export async function runSteps(steps: readonly Step[], options: RunOptions): Promise<void> {
  const running = new Set<Promise<unknown>>();
  for (const step of steps) {
    while (running.size > (step.isAlone ? 0 : 1)) await Promise.race(running);
    if (options.signal.aborted || !options.mayStart(step)) continue;
    const run: Promise<unknown> = runStep(step, options).then(() => running.delete(run));
    running.add(run);
    if (step.isAlone) await run;
  }
  await Promise.all(running);
}

async function runStep(step: Step, { results, signal, print }: RunOptions): Promise<void> {
  const log = results.nextLog(step);
  print(`${step.script} > ${log}`);
  const [output, beganMs] = [openSync(log, "w"), performance.now()];
  const env = { ...process.env, NO_COLOR: "1", TEST_TABLE: tableBeside(log) };
  // The step has its own process group, so that stopping it reaches all of its processes.
  const child = spawn("sh", ["-c", step.script], { env, detached: true, stdio: ["ignore", output, output] });
  const stop = () => child.pid !== undefined && process.kill(-child.pid, "SIGTERM");
  signal.addEventListener("abort", stop);
  const [status] = await once(child, "exit");
  signal.removeEventListener("abort", stop);
  closeSync(output);
  const reasons = [...readFileSync(log, "utf8").matchAll(/^Skipped \d+ in .*?: (.*)$/gm)].map(
    ([, reason = ""]) => reason,
  );
  const outcome = signal.aborted ? "stopped" : outcomeOf(status, reasons);
  const seconds = Math.ceil((performance.now() - beganMs) / 1_000);
  results.add(step, { digest: step.digest, outcome, seconds, reasons, log });
  print(`${step.name}: ${outcome} after ${seconds} s`);
}

/** Only a missing device or kernel feature excuses a skipped test; anything else can be installed or fixed. */
function outcomeOf(status: number | null, reasons: readonly string[]): Attempt["outcome"] {
  if (status !== 0 || reasons.some((reason) => !/there is no \/dev\/|this kernel /.test(reason))) return "FAILED";
  return reasons.length > 0 ? "not verified" : "passed";
}
