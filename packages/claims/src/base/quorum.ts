/**
 * A quorum is a set of voters, never a count of messages (protocol, step 1).
 *
 * Any two majorities of one voter set share a voter, and the safety argument depends on that voter's memory. So replies
 * are counted by voter id; duplicates and replies from outside the set are ignored.
 */
import type { VoterId } from "./types.ts";

/** The size of a majority of `size` voters. For 0 voters it is 1, so an empty set never decides anything. */
export function majority(size: number): number {
  return Math.floor(size / 2) + 1;
}

export function isQuorum(voters: readonly VoterId[], replies: readonly VoterId[]): boolean {
  const needed = majority(voters.length);
  if (replies.length < needed) return false;
  let distinct = 0;
  for (const voter of voters) if (replies.includes(voter)) distinct += 1;
  return distinct >= needed;
}

/** The `majority`-th smallest of one value per voter. A missing value counts as infinity. */
export function reachedByMajority(size: number, values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[majority(size) - 1] ?? Number.POSITIVE_INFINITY;
}

/** 1 voter for up to two agents, 3 for up to nine, and 5 from ten on. Two hosts need a witness to have 3 voters. */
export function recommendedVoters(agents: number): 1 | 3 | 5 {
  if (agents >= 10) return 5;
  return agents >= 3 ? 3 : 1;
}

export function isVoterCountAllowed(count: number): boolean {
  return Number.isInteger(count) && count >= 1 && count <= 7 && count % 2 === 1;
}
