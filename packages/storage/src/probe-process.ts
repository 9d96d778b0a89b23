/** Probes run in child processes, because any guest path may hang and a thread blocked on it cannot be recovered. */

import { setAwakeTimeout } from "@berth/runtime/process/awake-timeout";
import { attempt } from "./kernel-files.ts";
import { type ProbeOutput, ProbeShell } from "./probe-shell.ts";
import { asStorageUser } from "./storage-user.ts";

/** Probe timeout, long enough for a healthy server under load. A guest start waits at most this long per mount. */
export const probeDeadlineMs = 10_000;

/** The `$0` of a probe's script, which tells it from a script that writes images. */
export const probeName = "berth-probe";

type Command = readonly [string, ...string[]];

const queues = new Map<string, Promise<unknown>>();
const stuck = new Set<string>();
const idle = new Map<ProbeShell, NodeJS.Timeout>();
const idleMs = 3_000;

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

async function run(mount: string, command: Command, deadlineMs: number): Promise<ProbeOutput | undefined> {
  const shell = takeIdleShell() ?? attempt(() => new ProbeShell());
  if (shell === undefined) return undefined;
  const { promise, resolve } = Promise.withResolvers<ProbeOutput | undefined>();
  // The child is not killed: as long as it is blocked the mount still hangs, and it exits when the mount recovers.
  const timer = setAwakeTimeout(() => {
    stuck.add(mount);
    resolve(undefined);
  }, deadlineMs);
  void shell.run(asStorageUser(command)).then((output) => {
    clearInterval(timer);
    stuck.delete(mount);
    idle.set(shell, setTimeout(() => idle.delete(shell) && shell.close(), idleMs).unref());
    resolve(output);
  });
  return promise;
}

function takeIdleShell(): ProbeShell | undefined {
  for (const [shell, timer] of idle) {
    idle.delete(shell);
    clearTimeout(timer);
    if (shell.isOpen) return shell;
  }
  return undefined;
}
