import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Runs `npm run lifetime`, which needs a process of its own for its mounts. Returns all that it has printed. */
export async function lifetime(signal: AbortSignal, ...words: readonly string[]): Promise<string> {
  const run = promisify(execFile)(process.execPath, ["main.ts", ...words], { cwd: import.meta.dirname, signal });
  const { stdout, stderr } = await run.catch((failed) => failed);
  return stdout + stderr;
}
