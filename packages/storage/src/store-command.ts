import { execFile } from "node:child_process";
import { setAwakeTimeout } from "@berth/runtime/process/awake-timeout";
import type { StoreState } from "./backend.ts";
import { attempt } from "./kernel-files.ts";
import { probeDeadlineMs } from "./probe-process.ts";

export interface StoreCommand {
  /** At most one process runs for each key. */
  readonly key: string;
  readonly path: string;
  readonly command: readonly [string, ...string[]];
}

/** Errors that a guest's own I/O would get too. Other errors say nothing about the store. */
const lostErrors =
  /Stale file handle|Input\/output error|not connected|Host is down|No route to host|timed out|connection abort|endpoint shutdown|No such device/i;

const running = new Map<string, Promise<StoreState>>();

/**
 * Awaits a probe and returns undefined if it misses the deadline. The next call awaits the same probe again, so that a
 * store or host that is merely slow is eventually seen to respond.
 */
export async function awaitProbe(
  key: string,
  begin: () => Promise<StoreState>,
  deadlineMs = probeDeadlineMs,
): Promise<StoreState | undefined> {
  const run = running.get(key) ?? begin();
  running.set(key, run);
  const late = Promise.withResolvers<undefined>();
  const timer = setAwakeTimeout(() => late.resolve(undefined), deadlineMs).unref();
  const state = await Promise.race([run, late.promise]);
  clearInterval(timer);
  if (state !== undefined && running.get(key) === run) running.delete(key);
  return state;
}

export async function probeByCommand(probe: StoreCommand, deadlineMs?: number): Promise<StoreState> {
  const state = await awaitProbe(probe.key, () => start(probe), deadlineMs);
  return state ?? { is: "hangs", why: `${probe.path} does not respond` };
}

function start({ path, command: [program, ...args] }: StoreCommand): Promise<StoreState> {
  const { promise, resolve } = Promise.withResolvers<StoreState>();
  const options = { cwd: "/", env: { PATH: process.env.PATH, LC_ALL: "C" } };
  const child = attempt(() =>
    execFile(program, args, options, (error, _stdout, stderr) => {
      const reason = stderr.trim().split(": ").at(-1) || `${program} cannot be run (${error?.code ?? error?.signal})`;
      resolve(
        error ? { is: lostErrors.test(reason) ? "hangs" : "unknown", why: `${path}: ${reason}` } : { is: "responds" },
      );
    }),
  );
  if (child === undefined) resolve({ is: "unknown", why: `${program} cannot be run` });
  return promise;
}
