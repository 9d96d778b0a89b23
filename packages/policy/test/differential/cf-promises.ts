import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

export interface Verdict {
  readonly accepted: boolean;
  readonly output: string;
}

/** cf-promises takes a few tens of milliseconds, so two concurrent runs keep a two-core machine busy. */
const concurrency = 2;

/** Writes the policies to `directory`, which must be empty, and returns the verdicts in the same order. */
export async function runCfPromises(directory: string, policies: readonly string[]): Promise<readonly Verdict[]> {
  const verdicts: Verdict[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let index = next++; index < policies.length; index = next++) {
      verdicts[index] = await checkOne(join(directory, `p${index}.cf`), policies[index] ?? "");
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  return verdicts;
}

async function checkOne(path: string, policy: string): Promise<Verdict> {
  await writeFile(path, policy, { mode: 0o600 });
  return await new Promise((resolve, reject) => {
    execFile("/usr/bin/cf-promises", ["-f", path], { timeout: 20_000 }, (error, stdout, stderr) => {
      const status = error === null ? 0 : error.code;
      if (typeof status !== "number") reject(new Error(`cf-promises did not finish on ${path}`, { cause: error }));
      else resolve({ accepted: status === 0, output: stdout + stderr });
    });
  });
}
