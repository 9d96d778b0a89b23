import type { FeedGuest } from "../../base/ready.ts";
import type { GuestObservation } from "../../base/types.ts";

interface Fields {
  /** Absent before this agent run's first observation, and while the guest is off. */
  observed: GuestObservation | undefined;
  /**
   * The guest's entry in the dead-man's file of an earlier agent run in this boot. Such a guest is Berth's own and is
   * never adopted.
   */
  earlierFeedEntry: FeedGuest | undefined;
}

export type ProcessState = Readonly<Fields>;

export const initialProcess: ProcessState = {
  observed: undefined,
  earlierFeedEntry: undefined,
};

/** Returns true if the observation differs from the previous one in a way that needs an evaluation. */
export function observe(g: Fields, observation: GuestObservation | undefined): boolean {
  const before = g.observed;
  g.observed = observation?.state === "off" ? undefined : observation;
  return (
    before?.state !== g.observed?.state ||
    before?.process?.pid !== g.observed?.process?.pid ||
    before?.agentUp !== g.observed?.agentUp ||
    before?.unknownReason !== g.observed?.unknownReason ||
    before?.cause !== g.observed?.cause
  );
}

export function restoreFeedEntry(g: Fields, entry: FeedGuest): void {
  g.earlierFeedEntry = entry;
}

export function forgetFeedEntry(g: Fields): void {
  g.earlierFeedEntry = undefined;
}
