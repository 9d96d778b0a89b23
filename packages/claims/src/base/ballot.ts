/** Any total order of ballots works, provided that no two proposals share a ballot. */
import type { Ballot, HostId } from "./types.ts";

/** Lower than every ballot in use. */
export const noBallot: Ballot = { n: 0, host: "", life: 0 };

/** Ballot numbers reserved for each configuration. They stay safe integers for two million configurations. */
const ballotsPerConfiguration = 2 ** 32;

/**
 * Returns the lowest ballot number of a configuration, which is above the ballots of all earlier ones. After
 * `reset-quorum` the voters' registers may disagree, and a value accepted under the lost majority must not outrank what
 * the new majority chooses.
 */
export function ballotFloor(configuration: number): number {
  return Math.max(0, configuration - 1) * ballotsPerConfiguration;
}

export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.n !== b.n) return a.n - b.n;
  if (a.host !== b.host) return a.host < b.host ? -1 : 1;
  return a.life - b.life;
}

export function ballotAbove(highestSeen: number, host: HostId, life: number): Ballot {
  return { n: highestSeen + 1, host, life };
}

export function isSameBallot(a: Ballot | undefined, b: Ballot): boolean {
  return a !== undefined && compareBallots(a, b) === 0;
}
