/** Times are boot time. */
export interface Runs {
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
  failure: "halted" | "silent" | "watchdog" | undefined;
  /** Until when a shutdown of this run may be the response to a request from Berth. */
  askedUntilMs: number;
  /** This run is up, as defined by the guest's promise. */
  isUp: boolean;
  endedMs: number;
  ended: string;
  /** The number of consecutive resumes after an I/O error. */
  diskTries: number;
  /** When to resume the guest after an I/O error; 0 if there was none. */
  diskAgainMs: number;
}

export function noRuns(): Runs {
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
    short: 0,
    askedUntilMs: 0,
    endedMs: 0,
    ended: "",
    diskTries: 0,
    diskAgainMs: 0,
  };
}
