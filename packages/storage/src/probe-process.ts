/** Probes run in child processes, because any guest path may hang and a thread blocked on it cannot be recovered. */
import { spawn } from "node:child_process";

export interface ProbeOutput {
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** Probe timeout, long enough for a healthy server under load. A guest start waits at most this long per mount. */
export const probeDeadlineMs = 10_000;

type Command = readonly [string, ...string[]];

const queues = new Map<string, Promise<unknown>>();
const stuck = new Set<string>();

/**
 * Runs a command, one at a time per mount. Resolves to undefined if the command misses the deadline, or immediately
 * while an earlier command is still stuck in the kernel.
 * @param command a function is called when it is the command's turn
 */
export function runProbe(
  mount: string,
  command: Command | (() => Command),
  deadlineMs = probeDeadlineMs,
): Promise<ProbeOutput | undefined> {
  const result = (queues.get(mount) ?? Promise.resolve()).then(() =>
    stuck.has(mount) ? undefined : run(mount, typeof command === "function" ? command() : command, deadlineMs),
  );
  queues.set(mount, result);
  void result.then(() => queues.get(mount) === result && queues.delete(mount));
  return result;
}

function run(mount: string, [program, ...words]: Command, deadlineMs: number) {
  const { promise, resolve } = Promise.withResolvers<ProbeOutput | undefined>();
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
  const env = { PATH: process.env.PATH, LC_ALL: "C" };
  try {
    const child = spawn(program, words, { cwd: "/", env, stdio: ["ignore", "pipe", "pipe"] });
    // The child is not killed: as long as it is blocked the mount still hangs, and it exits when the mount recovers.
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
