/** Replaces the mutated files as Node loads them, so that the working tree stays as it is. */
import { registerHooks } from "node:module";
import { readJob, writeRecord } from "./job.ts";
import { Switchboard } from "./switchboard.ts";

export const job = readJob();
const mutation = new Switchboard(job.mutant);
Object.assign(globalThis, { mutation });

registerHooks({
  load(url, context, nextLoad) {
    const source = job.sources[url];
    return source === undefined ? nextLoad(url, context) : { format: "module-typescript", source, shortCircuit: true };
  },
});

/** Returns a function that ends the trial, and records its cost and the mutants that it reached. */
export function beginTrial(trial: string): () => void {
  writeRecord(job, { cpuMs: 0, hits: mutation.takeHits() });
  const began = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(began);
    writeRecord(job, { trial, cpuMs: (user + system) / 1000, hits: mutation.takeHits() });
  };
}
