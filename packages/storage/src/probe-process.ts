/** Any path that a definition names may hang, and a thread that waits for it is lost. So only child processes touch such paths. */
import { spawn } from "node:child_process";

export interface ProbeOutput {
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** Long enough for a healthy server under load; a start waits this long at most for each mount. */
export const probeDeadlineMs = 10_000;

/** The last probe of each mount. It resolves to false while a process is stuck there. */
const queues = new Map<string, Promise<unknown>>();
const stuck = new Set<string>();

/**
 * Runs one command at a time for each mount. Undefined if it does not end within the deadline, and at once while an earlier
 * one is still stuck in the kernel.
 */
export function runProbe(
  mount: string,
  command: readonly [string, ...string[]],
  deadlineMs = probeDeadlineMs,
): Promise<ProbeOutput | undefined> {
  const result = (queues.get(mount) ?? Promise.resolve()).then(() =>
    stuck.has(mount) ? undefined : run(mount, command, deadlineMs),
  );
  queues.set(mount, result);
  void result.then(() => queues.get(mount) === result && queues.delete(mount));
  return result;
}

function run(mount: string, [program, ...words]: readonly [string, ...string[]], deadlineMs: number) {
  const { promise, resolve } = Promise.withResolvers<ProbeOutput | undefined>();
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
  const env = { PATH: process.env.PATH, LC_ALL: "C" };
  try {
    const child = spawn(program, words, { cwd: "/", env, stdio: ["ignore", "pipe", "pipe"] });
    // It is not killed: while it waits, it shows that the mount still hangs, and it ends when the mount recovers.
    const timer = setTimeout(() => {
      stuck.add(mount);
      resolve(undefined);
    }, deadlineMs);
    child.stdout?.on("data", (chunk) => stdout.push(chunk));
    child.stderr?.on("data", (chunk) => stderr.push(chunk));
    child.on("error", () => resolve(undefined));
    child.on("close", (_code, signal) => {
      clearTimeout(timer);
      stuck.delete(mount);
      resolve(signal === null ? { stdout: Buffer.concat(stdout), stderr: String(Buffer.concat(stderr)) } : undefined);
    });
  } catch {
    resolve(undefined);
  }
  return promise;
}
