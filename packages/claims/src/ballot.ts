/** Ballots are compared by number, then host, then life: any total order does, as long as no two proposals share one. */
import type { Ballot, HostId } from "./types.ts";

/** Below every ballot that is ever used. */
export const noBallot: Ballot = { n: 0, host: "", life: 0 };

/** More ballots than one configuration ever sees; the product of both stays an exact number for two million configurations. */
const ballotsOfOne = 2 ** 32;

/**
 * Ballots of a configuration stand above all of those before it. A voter set that was founded anew has registers of which no two need agree: what
 * one of them accepted under the lost majority must not outrank what the new majority chooses.
 */
export function ballotFloor(configuration: number): number {
  return Math.max(0, configuration - 1) * ballotsOfOne;
}

/** Negative, zero or positive, as for `Array.sort`. */
export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.n !== b.n) return a.n - b.n;
  if (a.host !== b.host) return a.host < b.host ? -1 : 1;
  return a.life - b.life;
}

/** A ballot of this host and life that is higher than every number seen so far. */
export function ballotAbove(highestSeen: number, host: HostId, life: number): Ballot {
  return { n: highestSeen + 1, host, life };
}
