/**
 * A log of when each embedded guest executed, by the machine's monotonic clock, which all processes of a simulation
 * share. Comparing two hosts' logs shows how long a guest executed on both.
 *
 * A start is logged before the state file is written, and an end after it. Whatever happens in between, an interval can
 * only be too long, so an overlap is over-reported rather than missed.
 */
import { appendFileSync, closeSync, fstatSync, openSync, readSync } from "node:fs";
import type { EmbeddedState } from "./embedded-state.ts";

export interface ExecutionEntry {
  /** CLOCK_MONOTONIC, ms. */
  readonly ms: number;
  readonly guest: string;
  readonly run: string;
  /** `killed` and `stopped` end the run permanently; after `suspended` it may execute again. */
  readonly change: "executes" | "suspended" | "stopped" | "killed";
}

function executionJournalPath(statePath: string): string {
  return `${statePath}.journal`;
}

export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1000n) / 1000;
}

/** Uses one write, so that lines of different processes do not interleave. File system errors propagate. */
export function appendExecutions(statePath: string, entries: readonly ExecutionEntry[]): void {
  if (entries.length === 0) return;
  const text = entries.map((entry) => `${JSON.stringify(entry)}\n`).join("");
  appendFileSync(executionJournalPath(statePath), text, { mode: 0o600 });
}

export interface ActiveRun {
  readonly run: string;
  readonly executes: boolean;
}

export function activeRuns(state: EmbeddedState): ReadonlyMap<string, ActiveRun> {
  const active = [...state.domains.values()].filter((domain) => domain.active !== undefined);
  return new Map(active.map(({ name, run = name, state: s }) => [name, { run, executes: s === "running" }]));
}

type Change = Omit<ExecutionEntry, "ms">;

export interface ExecutionChanges {
  readonly begins: readonly Change[];
  readonly ends: readonly Change[];
}

export function executionChanges(
  before: ReadonlyMap<string, ActiveRun>,
  after: ReadonlyMap<string, ActiveRun>,
): ExecutionChanges {
  const begins = [...after].flatMap(([guest, { run, executes }]): Change[] => {
    const was = before.get(guest);
    return executes && !(was?.run === run && was.executes) ? [{ guest, run, change: "executes" }] : [];
  });
  const ends = [...before].flatMap(([guest, { run, executes }]): Change[] => {
    const is = after.get(guest);
    if (is?.run !== run) return [{ guest, run, change: "stopped" }];
    return executes && !is.executes ? [{ guest, run, change: "suspended" }] : [];
  });
  return { begins, ends };
}

/** Reads the execution log from a byte offset. An incomplete last line is left for the next call. */
export function readExecutions(
  statePath: string,
  fromByte = 0,
): { readonly entries: readonly ExecutionEntry[]; readonly nextByte: number } {
  let file: number;
  try {
    file = openSync(executionJournalPath(statePath), "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { entries: [], nextByte: fromByte };
    throw error;
  }
  try {
    const bytes = Buffer.alloc(Math.max(0, fstatSync(file).size - fromByte));
    const length = readSync(file, bytes, 0, bytes.length, fromByte);
    const end = bytes.subarray(0, length).lastIndexOf(10) + 1;
    const lines = bytes.toString("utf8", 0, end).split("\n").slice(0, -1);
    return { entries: lines.map((line) => JSON.parse(line) as ExecutionEntry), nextByte: fromByte + end };
  } finally {
    closeSync(file);
  }
}
