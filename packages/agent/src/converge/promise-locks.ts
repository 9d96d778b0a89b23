import { createHash } from "node:crypto";
import type { EnvironmentPromise } from "@berth/model";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { acquireFileLock, isAlive } from "@berth/runtime/state/file-lock";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { makeStateDirectory, stateFileError } from "@berth/runtime/state/state-directory";

/**
 * Implements `ifelapsed` and `expireafter` as CFEngine does. A promise is skipped if it was evaluated less than
 * `ifelapsed` minutes ago, or if another process has been working on it for less than `expireafter` minutes. A promise
 * is identified by its content, so an edited promise counts as new. A promise with `ifelapsed` 0 is never locked or
 * recorded, and a failed promise is retried in the next convergence run.
 */
export type LockVerdict = { readonly held: false } | { readonly held: true; readonly reason: string };

interface LockEntry {
  /** When the last complete evaluation ended, in Unix seconds. Entries are stored in `promise-locks.json`. */
  last?: number;
  running?: { pid: number; since: number };
}

/** Older entries are assumed to belong to removed promises. Longer than any useful `ifelapsed`. */
const forgetAfterSeconds = 400 * 86_400;

export class PromiseLocks {
  readonly #path: string;
  readonly #nowSeconds: () => number;

  constructor(path: string, nowSeconds: () => number) {
    this.#path = path;
    this.#nowSeconds = nowSeconds;
  }

  /** Locks each promise that may be evaluated now. A promise without a verdict needs no lock. */
  async take(promises: readonly EnvironmentPromise[]): Promise<ReadonlyMap<EnvironmentPromise, LockVerdict>> {
    const now = this.#nowSeconds();
    const verdicts = new Map<EnvironmentPromise, LockVerdict>();
    const lockable = promises.filter(isLockable);
    if (lockable.length === 0) return verdicts;
    await this.#update((entries) => {
      for (const promise of lockable) {
        const key = lockKey(promise);
        const entry = entries[key] ?? {};
        const reason = whyHeld(promise, entry, now);
        verdicts.set(promise, reason === undefined ? { held: false } : { held: true, reason });
        if (reason === undefined) entries[key] = { ...entry, running: { pid: process.pid, since: now } };
      }
    });
    return verdicts;
  }

  async release(taken: readonly EnvironmentPromise[], evaluated: ReadonlySet<EnvironmentPromise>): Promise<void> {
    const now = this.#nowSeconds();
    const lockable = taken.filter(isLockable);
    if (lockable.length === 0) return;
    await this.#update((entries) => {
      for (const promise of lockable) {
        const key = lockKey(promise);
        const { running: _, ...rest } = entries[key] ?? {};
        entries[key] = evaluated.has(promise) ? { last: now } : rest;
      }
    });
  }

  /** @throws AgentError STATE_FILE_UNAVAILABLE, STATE_FILE_LOCKED */
  async #update(change: (entries: Record<string, LockEntry>) => void): Promise<void> {
    makeStateDirectory(this.#path);
    try {
      const lock = await acquireFileLock(`${this.#path}.lock`);
      try {
        const entries = this.#read();
        change(entries);
        writeFileAtomically(this.#path, JSON.stringify(this.#recent(entries)));
      } finally {
        lock.release();
      }
    } catch (error) {
      throw stateFileError(this.#path, error);
    }
  }

  #read(): Record<string, LockEntry> {
    try {
      return JSON.parse(readUtf8(this.#path, "state")) as Record<string, LockEntry>;
    } catch {
      // The file is missing or damaged. At worst, promises are evaluated sooner than necessary.
      return {};
    }
  }

  #recent(entries: Record<string, LockEntry>): Record<string, LockEntry> {
    const oldest = this.#nowSeconds() - forgetAfterSeconds;
    return Object.fromEntries(
      Object.entries(entries).filter(([, { last, running }]) => Math.max(last ?? 0, running?.since ?? 0) > oldest),
    );
  }
}

function isLockable({ action }: EnvironmentPromise): boolean {
  return action.ifElapsedMinutes > 0;
}

function whyHeld(promise: EnvironmentPromise, entry: LockEntry, now: number): string | undefined {
  const { ifElapsedMinutes, expireAfterMinutes } = promise.action;
  const { last, running } = entry;
  if (running !== undefined && running.pid !== process.pid && isAlive(running.pid)) {
    const seconds = now - running.since;
    if (seconds < expireAfterMinutes * 60) return `process ${running.pid} has been working on it for ${seconds} s`;
  }
  // A clock that was set back must not lock a promise indefinitely.
  if (last === undefined || last > now || now - last >= ifElapsedMinutes * 60) return undefined;
  return `evaluated ${now - last} s ago, ifelapsed is ${ifElapsedMinutes} min`;
}

function lockKey(promise: EnvironmentPromise): string {
  const { position: _, hostHolds: __, ...content } = promise;
  return createHash("sha1").update(JSON.stringify(content)).digest("base64");
}
