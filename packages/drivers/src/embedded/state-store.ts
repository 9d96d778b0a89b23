import { setTimeout as delay } from "node:timers/promises";
import { acquireFileLock } from "@berth/runtime/state/file-lock";
import { makeStateDirectory, stateFileError } from "@berth/runtime/state/state-directory";
import { type EmbeddedOptions, readEmbeddedOptions } from "./embedded-options.ts";
import type { EmbeddedState } from "./embedded-state.ts";
import {
  type ActiveRun,
  activeRuns,
  appendExecutions,
  type ExecutionChanges,
  executionChanges,
  monotonicMs,
} from "./execution-journal.ts";
import { applyKills, killedRunsPath } from "./killed-runs.ts";
import { type FileStamp, readStateFile, stampOf, writeStateFile } from "./state-file.ts";

interface PendingChange {
  readonly apply: (state: EmbeddedState) => void;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** A batch of this size is written without delay. Applying 32 changes takes as long as writing a thousand guests. */
const immediateBatchSize = 32;

/**
 * The state file and its lock, shared by any number of processes. Pending changes are batched into one write, and each
 * change's promise settles only after that write, so a killed process loses nothing that it has reported. Nothing is
 * awaited while the lock is held, so a process that is stopped while it waits blocks no other process.
 */
export class StateStore {
  readonly path: string;
  readonly #lockWaitMs: number | undefined;
  #options: EmbeddedOptions | undefined;
  #state: EmbeddedState | undefined;
  #stamp: FileStamp = "";
  #killStamp: FileStamp = "";
  #waiting: PendingChange[] = [];
  #flushing: Promise<void> | undefined;

  /** @param init `lockWaitMs`: how long to wait for the lock. @default that of `acquireFileLock` */
  constructor(path: string, init: { readonly lockWaitMs?: number } = {}) {
    this.path = path;
    this.#lockWaitMs = init.lockWaitMs;
  }

  get options(): EmbeddedOptions {
    this.#options ??= readEmbeddedOptions(this.path);
    return this.#options;
  }

  /** Modify the state only through {@link change}. @throws AgentError STATE_FILE_CORRUPT, STATE_FILE_UNAVAILABLE */
  read(): EmbeddedState {
    try {
      // The kill file's stamp is read first, so a kill that arrives between the two reads is found by the next call.
      const killStamp = stampOf(killedRunsPath(this.path));
      const cached = this.#state;
      if (cached !== undefined && killStamp === this.#killStamp && stampOf(this.path) === this.#stamp) return cached;
      const { state, stamp } = readStateFile(this.path);
      applyKills(this.path, state);
      this.#stamp = stamp;
      this.#killStamp = killStamp;
      this.#state = state;
      return state;
    } catch (error) {
      throw stateFileError(this.path, error);
    }
  }

  /** Applies a change under the lock and writes it. If `apply` throws, only this change is rejected. */
  change(apply: (state: EmbeddedState) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ apply, resolve, reject });
      // Deferred, or a synchronous failure would clear `#flushing` before this assignment and leave it set forever.
      this.#flushing ??= Promise.resolve().then(() => this.#flush());
    });
  }

  async settled(): Promise<void> {
    while (this.#flushing !== undefined) await this.#flushing;
  }

  async #flush(): Promise<void> {
    try {
      makeStateDirectory(this.path);
      while (this.#waiting.length > 0) {
        const lock = await acquireFileLock(`${this.path}.lock`, this.#lockWaitMs);
        const began = performance.now();
        try {
          this.#writeBatch(this.#waiting.splice(0));
        } finally {
          lock.release();
        }
        // Yield, so that this batch's callers can add their next changes to the next batch.
        const tookMs = performance.now() - began;
        await new Promise(setImmediate);
        // If changes arrive only a few at a time, this delay limits writing to half of the time.
        if (this.#waiting.length > 0 && this.#waiting.length < immediateBatchSize) await delay(tookMs);
      }
    } catch (error) {
      for (const change of this.#waiting.splice(0)) change.reject(stateFileError(this.path, error));
    } finally {
      // Cleared in the same tick in which the queue was found empty, so a later change starts a new flush.
      this.#flushing = undefined;
    }
  }

  #writeBatch(batch: readonly PendingChange[]): void {
    let applied: PendingChange[] = [];
    try {
      const state = this.read();
      const before = this.options.journal ? activeRuns(state) : undefined;
      applied = batch.filter((change) => applyOrReject(change, state));
      if (applied.length > 0) this.#write(state, before);
      for (const change of applied) change.resolve();
    } catch (error) {
      // The cached state may contain unwritten changes, so the next read reloads it.
      this.#state = undefined;
      for (const change of batch) change.reject(stateFileError(this.path, error));
    }
  }

  /** @param before the runs before the change, if executions are recorded */
  #write(state: EmbeddedState, before: ReadonlyMap<string, ActiveRun> | undefined): void {
    if (before === undefined) {
      this.#stamp = writeStateFile(this.path, state);
      return;
    }
    const { begins, ends } = executionChanges(before, activeRuns(state));
    this.#record(begins);
    this.#stamp = writeStateFile(this.path, state);
    this.#record(ends);
  }

  #record(changes: ExecutionChanges["begins"]): void {
    const ms = monotonicMs();
    appendExecutions(
      this.path,
      changes.map((change) => ({ ms, ...change })),
    );
  }
}

/** A change validates before it modifies anything, so a change that throws leaves the state intact. */
function applyOrReject(change: PendingChange, state: EmbeddedState): boolean {
  try {
    change.apply(state);
    return true;
  } catch (error) {
    change.reject(error);
    return false;
  }
}
