/** What is remembered of a guest's runs on this host; `runs.ts` and `pauses.ts` judge by it. */

/** One guest's runs. Moments are boot-time. */
export interface Runs {
  /** Since when its process has been here; undefined while it is off. */
  sinceMs: number | undefined;
  /** When it was last seen running; undefined while this life has not seen this process run. */
  runningMs: number | undefined;
  /** When it was first seen paused since. */
  pausedMs: number;
  /** When this host last ordered it to be suspended. */
  suspendedMs: number;
  /** When this host's last migration of it ended. */
  migrationEndedMs: number;
  /** Runs in a row that ended by themselves soon after they began. */
  short: number;
  /** It came here because it crashed on another host. */
  hasTriedElsewhere: boolean;
  /** An operator ended the last one, which says nothing against the host. */
  isByHand: boolean;
  /** Why this run is about to end, where that makes it a crash: KVM gave up on it, its guest agent is silent, or its watchdog expired. */
  failure: "halted" | "silent" | "watchdog" | undefined;
  /** Until when a shutdown of this run may be the answer to a request of Berth. */
  askedUntilMs: number;
  /** This run is up, as its promise means that. */
  isUp: boolean;
  endedMs: number;
  /** How the last one ended, in words. */
  ended: string;
  /** Resumes in a row after which its disk failed again. */
  diskTries: number;
  /** When it is resumed again although its disk failed; 0 while there was no such failure. */
  diskAgainMs: number;
}

/** Nothing has happened yet. */
export function noRuns(): Runs {
  return {
    ...{ sinceMs: undefined, runningMs: undefined, pausedMs: 0, suspendedMs: Number.NEGATIVE_INFINITY },
    migrationEndedMs: Number.NEGATIVE_INFINITY,
    ...{ hasTriedElsewhere: false, isByHand: false, failure: undefined, isUp: false },
    ...{ short: 0, askedUntilMs: 0, endedMs: 0, ended: "", diskTries: 0, diskAgainMs: 0 },
  };
}
