/**
 * An urgent refresh ends as soon as a majority has accepted it, and the other voters usually reply shortly afterwards.
 * Counting those replies avoids repeating each such claim within the next minute, which after a mass start would cost
 * each voter a write per guest.
 */

import type { Now } from "../base/time.ts";
import type { GuestId, VoterId } from "../base/types.ts";
import type { AcceptReply } from "../formats/messages.ts";
import { attemptKey } from "./attempt.ts";
import type { Proposal } from "./proposal.ts";

/** A voter that takes longer than this to reply is lagging, and is sent the claim again. */
const lateReplyTimeoutMs = 10_000;

interface Awaited {
  readonly untilMs: number;
  /** Each guest's proposal with its resource claims, indexed by each of their register names. */
  readonly groups: Map<GuestId, readonly Proposal[]>;
}

export class LateAccepts {
  /** Keyed by attempt, oldest first. */
  readonly #awaited = new Map<string, Awaited>();

  expect(key: string, group: readonly Proposal[], now: Now): void {
    const awaited = this.#awaited.get(key) ?? { untilMs: now.bootMs + lateReplyTimeoutMs, groups: new Map() };
    this.#awaited.set(key, awaited);
    for (const { guest } of group) awaited.groups.set(guest, group);
  }

  /** Counts a reply, and returns the guests whose claim and resource claims all voters have accepted. */
  take({ ballot, voter, results }: AcceptReply, voters: readonly VoterId[]): readonly Proposal[] {
    const groups = this.#awaited.get(attemptKey(ballot))?.groups;
    if (groups === undefined) return [];
    const settled: Proposal[] = [];
    for (const { guest, rejectedBy, fenced } of results) {
      const group = groups.get(guest) ?? [];
      const [leader] = group;
      if (leader === undefined || rejectedBy !== undefined || fenced === true) continue;
      group.find((proposal) => proposal.guest === guest)?.accepts.push(voter);
      if (!isAcceptedByAll(group, voters)) continue;
      for (const proposal of group) groups.delete(proposal.guest);
      settled.push(leader);
    }
    return settled;
  }

  expire(now: Now): void {
    for (const [key, { untilMs }] of this.#awaited) {
      if (untilMs > now.bootMs) return;
      this.#awaited.delete(key);
    }
  }

  clear(): void {
    this.#awaited.clear();
  }
}

export function isAcceptedByAll(group: readonly Proposal[], voters: readonly VoterId[]): boolean {
  return group.every(({ accepts }) => voters.every((voter) => accepts.includes(voter)));
}
