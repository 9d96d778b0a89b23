import type { Now } from "../../base/time.ts";
import type { GuestObservation } from "../../base/types.ts";

/** A run that ends by itself within this time counts as short. @default 10 min */
const shortMs = 600_000;
/** Delay before the first resume after an I/O error; it doubles with each further attempt. */
const diskPauseMs = 5_000;
/** Limit on that delay, so that the guest continues soon after space becomes available. */
const diskPauseMaxMs = 30_000;

/** Times are boot time. */
interface Runs {
  /** Since when the guest has had a process on this host; undefined while it is off. */
  sinceMs: number | undefined;
  /** When the guest was last observed running; undefined if this agent run has not seen this process run. */
  runningMs: number | undefined;
  pausedMs: number;
  suspendedMs: number;
  migrationEndedMs: number;
  /** The number of consecutive runs that ended by themselves soon after starting. */
  short: number;
  /** The guest moved here because it crashed on another host. */
  hasTriedElsewhere: boolean;
  /** An operator ended the last run, which is no evidence against this host. */
  endedManually: boolean;
  /** Why this run is about to end as a crash. `halted`: by KVM. `silent`: its guest agent is unresponsive. */
  failure: "fenced" | "halted" | "silent" | "watchdog" | undefined;
  /** Until when a shutdown of this run may be the response to a request from Berth. */
  askedUntilMs: number;
  /** This run is up, as defined by the guest's promise. */
  isUp: boolean;
  /** This run has executed under a claim, here or on the source of its migration. */
  hasExecuted: boolean;
  endedMs: number;
  ended: string;
  /** The number of consecutive resumes after an I/O error. */
  diskTries: number;
  /** When to resume the guest after an I/O error; 0 if there was none. */
  diskAgainMs: number;
}

export type RunHistory = Readonly<Runs>;

export function noRuns(): RunHistory {
  return {
    sinceMs: undefined,
    runningMs: undefined,
    pausedMs: 0,
    suspendedMs: Number.NEGATIVE_INFINITY,
    migrationEndedMs: Number.NEGATIVE_INFINITY,
    hasTriedElsewhere: false,
    endedManually: false,
    failure: undefined,
    isUp: false,
    hasExecuted: false,
    short: 0,
    askedUntilMs: 0,
    endedMs: 0,
    ended: "",
    diskTries: 0,
    diskAgainMs: 0,
  };
}

/** The guest was observed with a process. */
export function continueRun(runs: Runs, state: GuestObservation["state"], hasChanged: boolean, now: Now): void {
  if (state === "running") runs.runningMs = now.bootMs;
  if (hasChanged) runs.pausedMs = now.bootMs;
  runs.sinceMs ??= now.bootMs;
  if (now.bootMs - runs.sinceMs >= shortMs) forgetCrashes(runs);
}

/** The guest arrived by live migration, so it has booted already. */
export function inheritRun(runs: Runs): void {
  runs.runningMs = undefined;
  runs.isUp = true;
  runs.hasExecuted = true;
}

export function noteExecuted(runs: Runs, hasExecuted: boolean): void {
  runs.hasExecuted = hasExecuted;
}

export function noteUp(runs: Runs): void {
  runs.isUp = true;
}

export function noteSuspended(runs: Runs, now: Now): void {
  runs.suspendedMs = now.bootMs;
}

export function expectSuspend(runs: Runs, untilMs: number): void {
  runs.suspendedMs = untilMs;
}

export function noteMigrationEnded(runs: Runs, now: Now): void {
  runs.migrationEndedMs = now.bootMs;
}

export function expectShutdown(runs: Runs, untilMs: number): void {
  runs.askedUntilMs = untilMs;
}

export function expectCrash(runs: Runs, failure: NonNullable<Runs["failure"]>): void {
  runs.failure = failure;
}

/** The process of a failed start does not count as a run. */
export function discardRun(runs: Runs): void {
  runs.sinceMs = undefined;
}

export function endRun(runs: Runs): void {
  runs.failure = undefined;
  runs.askedUntilMs = 0;
  runs.sinceMs = undefined;
  runs.runningMs = undefined;
  runs.isUp = false;
  runs.hasExecuted = false;
}

/** Counts a run of `forMs` that Berth did not end. */
export function countEnding(runs: Runs, forMs: number, ended: string, isManual: boolean, now: Now): void {
  runs.short = forMs < shortMs ? runs.short + 1 : 0;
  runs.endedMs = now.bootMs;
  runs.endedManually = isManual;
  runs.ended = ended;
}

/** Counts a run of `forMs` that a watchdog reset ended, and begins the next. */
export function countReset(runs: Runs, forMs: number, now: Now): void {
  runs.short = forMs < shortMs ? runs.short + 1 : 0;
  runs.sinceMs = now.bootMs;
  runs.endedManually = false;
  runs.ended = "was reset by its watchdog";
}

export function noteTriedElsewhere(runs: Runs): void {
  runs.hasTriedElsewhere = true;
}

/** The previous owner released the guest because it kept crashing. */
export function inheritCrashes(runs: Runs, now: Now): void {
  runs.hasTriedElsewhere = true;
  runs.short = 3;
  runs.endedMs = now.bootMs;
  runs.ended = "crashed";
}

export function forgetRuns(runs: Runs): void {
  Object.assign(runs, noRuns());
}

export function forgetCrashes(runs: Runs): void {
  runs.short = 0;
  runs.hasTriedElsewhere = false;
}

export function beginDiskBackoff(runs: Runs, now: Now): void {
  runs.diskAgainMs = now.bootMs + diskPauseMs;
}

export function countDiskRetry(runs: Runs, now: Now): void {
  runs.diskTries += 1;
  runs.diskAgainMs = now.bootMs + Math.min(diskPauseMaxMs, diskPauseMs * 2 ** runs.diskTries);
}

export function skipDiskDelay(runs: Runs, now: Now): void {
  runs.diskAgainMs = Math.min(runs.diskAgainMs, now.bootMs);
}

export function endDiskBackoff(runs: Runs): void {
  runs.diskAgainMs = 0;
  runs.diskTries = 0;
}
