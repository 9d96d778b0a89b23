import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { closeSync, linkSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { AgentError } from "../agent-error.ts";
import { readOrUndefined } from "./read-text.ts";
import { withReserve } from "./space-reserve.ts";

/**
 * Mutual exclusion between processes through a lock file. The file contains the holder's pid and start time, so that
 * the lock of a killed holder is recognized and taken over.
 *
 * The lock is created by one `link(2)` of an already complete file, which fails if the name exists. No process ever
 * sees a half-written lock. Processes that find a dead holder's file take turns through a kernel lock on that file.
 * The file itself remains the lock, because older releases know no other.
 */
export interface FileLock {
  release(): void;
}

/** A state write takes milliseconds, so a longer wait means that the holder hangs. */
const defaultWaitMs = 10_000;
const retryMs = 5;

/** @throws AgentError STATE_FILE_LOCKED with the holder's pid, if a live holder keeps the lock beyond `waitMs` */
export async function acquireFileLock(path: string, waitMs = defaultWaitMs): Promise<FileLock> {
  const mine = `${JSON.stringify({ pid: process.pid, started: startTimeOf(process.pid) ?? "", nonce: randomUUID() })}\n`;
  const deadline = performance.now() + waitMs;
  for (;;) {
    if (tryLink(path, mine)) return { release: () => releaseOwn(path, mine) };
    const held = readOrUndefined(path);
    if (held !== undefined && isStale(held) && takeTurnToRemove(path, held)) continue;
    if (performance.now() >= deadline) {
      throw new AgentError("STATE_FILE_LOCKED", `${path} is held by process ${holderOf(held)}`, {
        remedy: "wait for that process to exit, or stop it",
      });
    }
    await delay(retryMs);
  }
}

function tryLink(path: string, content: string): boolean {
  const candidate = `${path}.${process.pid}.${randomUUID()}`;
  withReserve(path, () => writeFileSync(candidate, content, { mode: 0o600 }));
  try {
    linkSync(candidate, path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  } finally {
    rmSync(candidate, { force: true });
  }
}

/** Removes a dead holder's lock unless another process is doing so. Returns whether that lock is gone. */
function takeTurnToRemove(path: string, stale: string): boolean {
  let descriptor: number;
  try {
    descriptor = openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return true;
    throw error;
  }
  try {
    if (lockInKernel(descriptor) === "busy") return false;
    // The takeover also continues without a kernel lock, because a crashed agent could otherwise never restart.
    if (readOrUndefined(path) === stale) removeStale(path, stale);
    return readOrUndefined(path) !== stale;
  } finally {
    closeSync(descriptor);
  }
}

/** Node lacks `flock(2)`, so a child calls it. The lock belongs to the open file, and lasts until that is closed. */
function lockInKernel(descriptor: number): "locked" | "busy" | "unavailable" {
  const { status } = spawnSync("flock", ["-n", "0"], { stdio: [descriptor, "ignore", "ignore"] });
  return status === 0 ? "locked" : status === 1 ? "busy" : "unavailable";
}

/** Moves a dead holder's lock aside. If a process without the kernel lock has just replaced it, that is restored. */
function removeStale(path: string, stale: string): void {
  const aside = `${path}.stale.${process.pid}.${randomUUID()}`;
  try {
    renameSync(path, aside);
    if (readOrUndefined(aside) !== stale) linkSync(aside, path);
  } catch {
    // Another process won the race; the caller's next attempt sees the result.
  } finally {
    rmSync(aside, { force: true });
  }
}

function releaseOwn(path: string, mine: string): void {
  if (readOrUndefined(path) === mine) rmSync(path, { force: true });
}

function isStale(held: string): boolean {
  // A power cut can keep the name of a new file and lose its content.
  if (/^\0*$/.test(held)) return true;
  const holder = parseHolder(held);
  // Locks are always created complete, so an unparsable lock was not written by Berth and is not taken over.
  if (holder === undefined) return false;
  const started = startTimeOf(holder.pid);
  return started === undefined ? !isAlive(holder.pid) : holder.started !== "" && started !== holder.started;
}

function parseHolder(held: string): { pid: number; started: string } | undefined {
  try {
    const value = JSON.parse(held) as { pid?: unknown; started?: unknown };
    return typeof value.pid === "number" && typeof value.started === "string"
      ? { pid: value.pid, started: value.started }
      : undefined;
  } catch {
    return undefined;
  }
}

function holderOf(held: string | undefined): string {
  return held === undefined ? "unknown" : String(parseHolder(held)?.pid ?? "unknown");
}

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Returns the process's start time in clock ticks since boot (field 22 of proc_pid_stat(5)), to detect pid reuse. */
function startTimeOf(pid: number): string | undefined {
  const stat = readOrUndefined(`/proc/${pid}/stat`);
  return stat?.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
}
