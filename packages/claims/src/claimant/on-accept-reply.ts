import type { Now } from "../base/time.ts";
import type { AcceptReply } from "../formats/messages.ts";
import { attemptKey } from "./attempt.ts";
import type { Claiming } from "./claiming.ts";
import { isAcceptedByAll } from "./late-accepts.ts";
import { onRejected } from "./on-prepare-reply.ts";

/**
 * Handles an ACCEPT reply (protocol, step 7). A value that a majority accepts is chosen, and only a fence or a release
 * can replace it.
 */
export function onAcceptReply(claimant: Claiming, reply: AcceptReply, now: Now): void {
  const { rules, membership } = claimant.deps;
  const attempt = claimant.attempts.get(attemptKey(reply.ballot));
  if (attempt === undefined) return;
  for (const result of reply.results) {
    const proposal = attempt.proposals.get(result.guest);
    if (proposal === undefined || proposal.phase !== "accepting" || proposal.value === undefined) continue;
    if (result.rejectedBy !== undefined) claimant.sawBallot(result.rejectedBy);
    // A voter may refuse a value that names a fenced owner. A stop must not wait for the next claim, so it then
    // counts once a majority has confirmed the ballot, and the next write stores it.
    const isRefused = result.fenced === true && proposal.intent.kind !== "stop";
    if (isRefused) proposal.isRefused = true;
    if (result.rejectedBy !== undefined || isRefused) {
      onRejected(claimant, attempt, proposal, reply.voter, now);
      continue;
    }
    proposal.accepts.push(reply.voter);
    // All or nothing: this host owns the guest only if it also holds the UUID and the disks.
    const group = attempt.groupOf(proposal);
    const [leader] = group;
    const everywhere = isAcceptedByAll(group, membership.voterIds);
    const isChosen = group.every(({ accepts }) => rules.isQuorum(membership.voterIds, accepts));
    if (leader?.value === undefined || !isChosen) continue;
    if (leader.value.stop !== undefined) claimant.deps.stops.merge([leader.value.stop], now);
    if (leader.intent.kind === "refresh") {
      const { owner } = leader.value;
      if (owner !== claimant.deps.self) {
        claimant.finish(attempt, leader, { kind: "elsewhere", value: leader.value, retryAtMs: now.bootMs });
        continue;
      }
      if (!everywhere && leader.intent.isUrgent !== true) continue;
      if (!everywhere) claimant.lateAccepts.expect(attempt.key, group, now);
    }
    claimant.finish(attempt, leader, { kind: "chosen", value: leader.value, everywhere });
  }
}
