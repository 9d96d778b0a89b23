/**
 * Handles PREPARE replies (protocol, step 7): finds the highest value accepted within a majority, then decides what may
 * be written.
 */

import type { PrepareReply } from "../messages.ts";
import { majority } from "../quorum.ts";
import { stateVersionOf, withStateVersion } from "../state-version.ts";
import type { Now } from "../time.ts";
import { accept, fenceFirst, isLeftOver, tooManyUnfenced } from "./accept-phase.ts";
import { type Attempt, attemptKey } from "./attempt.ts";
import type { Claiming } from "./claiming.ts";
import { decideHold, decideLook } from "./on-mark.ts";
import type { Intent, Proposal } from "./proposal.ts";
import { runName, unfencedAfter, unfencedOf, withUnfenced } from "./unfenced.ts";

/** How long other hosts leave a released guest to the host named in its release (protocol, step 10). */
export const reservedMs = 5_000;
/** Retry interval for a register that does not contain the migration ticket yet. */
const ticketAgainMs = 1_000;

export function onPrepareReply(claimant: Claiming, reply: PrepareReply, now: Now): void {
  const attempt = claimant.attempts.get(attemptKey(reply.ballot));
  if (attempt === undefined) return;
  for (const result of reply.results) {
    const t = attempt.tries.get(result.guest);
    if (t === undefined || t.phase !== "preparing") continue;
    if (result.rejectedBy !== undefined) {
      claimant.sawBallot(result.rejectedBy);
      onRejected(claimant, attempt, t, reply.voter, now);
      continue;
    }
    onPromise(claimant, attempt, t, reply, result, now);
  }
}

/** Counts a rejection, and fails the proposal once a majority is no longer possible. */
export function onRejected(claimant: Claiming, attempt: Attempt, t: Proposal, voter: string, now: Now): void {
  const { length } = claimant.parts.membership.config.voters;
  if (!t.rejections.includes(voter)) t.rejections.push(voter);
  if (t.rejections.length > length - majority(length)) claimant.fail(attempt, t, "a higher ballot was promised", now);
}

function onPromise(
  claimant: Claiming,
  attempt: Attempt,
  t: Proposal,
  reply: PrepareReply,
  result: PrepareReply["results"][number],
  now: Now,
): void {
  const { rules, membership } = claimant.parts;
  t.promises.push(reply.voter);
  const { acceptedBallot, value } = result;
  if (acceptedBallot !== undefined && value !== undefined) {
    const owner = reply.owners.find((o) => o.host === value.owner && o.inc === value.inc);
    if (t.best === undefined || rules.isHigher(acceptedBallot, t.best.ballot))
      t.best = { ballot: acceptedBallot, value, at: [reply.voter] };
    else if (attemptKey(acceptedBallot) === attemptKey(t.best.ballot)) t.best.at.push(reply.voter);
    if (owner !== undefined)
      t.owners.set(reply.voter, { host: owner.host, inc: owner.inc, fromMs: now.bootMs + owner.remainingMs });
  }
  if (rules.isQuorum(membership.voterIds, t.promises)) decide(claimant, attempt, t, now);
}

/** Decides, once a majority has promised, what the highest accepted value allows. */
function decide(claimant: Claiming, attempt: Attempt, t: Proposal, now: Now): void {
  switch (t.intent.kind) {
    case "claim":
      decideClaim(claimant, attempt, t, t.intent, now);
      return;
    case "refresh":
      decideRefresh(claimant, attempt, t, t.intent.runId, now);
      return;
    case "release":
      decideRelease(claimant, attempt, t, t.intent, now);
      return;
    case "hold":
      decideHold(claimant, attempt, t, t.intent.leader, now);
      return;
    case "look":
      decideLook(claimant, attempt, t, now);
      return;
  }
}

/**
 * Accepts if the register is free or names this host's current incarnation. Any other owner is first fenced at a
 * majority.
 */
function decideClaim(
  claimant: Claiming,
  attempt: Attempt,
  t: Proposal,
  { evenIfReserved, ticket, needsTicket }: Extract<Intent, { kind: "claim" }>,
  now: Now,
): void {
  const { rules, self, holder } = claimant.parts;
  const current = t.best?.value;
  const reserved = current?.owner === null && current.next !== undefined && current.next !== self;
  if (reserved && !evenIfReserved) {
    claimant.finish(attempt, t, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + reservedMs });
    return;
  }
  const isVouched = ticket !== undefined && rules.resumesArrived(ticket, current);
  if (needsTicket === true && !isVouched) {
    claimant.finish(attempt, t, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + ticketAgainMs });
    return;
  }
  const unfenced = claimant.parts.fencesDisks(t.guest) ? unfencedAfter(current, self, rules.remembersUnfenced()) : [];
  if (unfenced === undefined) {
    claimant.fail(attempt, t, tooManyUnfenced, now);
    return;
  }
  t.value = {
    owner: self,
    inc: holder.identity.inc,
    epoch: rules.nextEpoch(current?.epoch ?? 0),
    runId: withStateVersion(
      withUnfenced(isVouched ? ticket : claimant.newRunId(), unfenced),
      rules.inheritedVersion(stateVersionOf(current?.runId)),
    ),
  };
  if (current === undefined || current.owner === null || !rules.needsFence(current, self, holder.identity.inc)) {
    accept(claimant, attempt, t, now);
    return;
  }
  fenceFirst(claimant, attempt, t, current.owner, current, now);
  return;
}

/**
 * Rewrites this host's claim; any other value means that the claim was lost. A host without a claim (no `runId`) that
 * finds a value at a minority writes it to a majority. Otherwise two hosts whose claims reached one voter each would
 * defer to each other forever.
 */
function decideRefresh(claimant: Claiming, attempt: Attempt, t: Proposal, runId: string | undefined, now: Now): void {
  const { self, holder } = claimant.parts;
  const current = t.best?.value;
  if (current?.owner !== self || current.inc !== holder.identity.inc) {
    if (typeof current?.owner === "string" && isLeftOver(claimant, t) && runId === undefined) {
      t.value = current;
      accept(claimant, attempt, t, now);
      return;
    }
    claimant.finish(attempt, t, { kind: "elsewhere", value: current, retryAtMs: now.bootMs });
    return;
  }
  const isSameRun = runId !== undefined && runName(runId) === runName(current.runId);
  t.value = isSameRun && runId !== current.runId ? { ...current, runId } : current;
  accept(claimant, attempt, t, now);
}

/**
 * Writes a release with the next epoch if the claim is still this host's. Another host's claim or a newer one needs no
 * release.
 */
function decideRelease(
  claimant: Claiming,
  attempt: Attempt,
  t: Proposal,
  intent: Extract<Intent, { kind: "release" }>,
  now: Now,
): void {
  const { rules, self } = claimant.parts;
  const current = t.best?.value;
  const told = current?.owner === null && current.epoch === rules.nextEpoch(intent.epoch);
  if (current !== undefined && !told && (current.owner !== self || current.epoch > intent.epoch)) {
    claimant.finish(attempt, t, { kind: "elsewhere", value: current, retryAtMs: now.bootMs });
    return;
  }
  const { next, word = "" } = intent;
  t.value = told
    ? current
    : {
        owner: null,
        inc: 0,
        epoch: rules.nextEpoch(current?.epoch ?? intent.epoch),
        // Keep the unfenced hosts: an owner that releases the guest without starting it has not fenced them.
        runId: withStateVersion(
          withUnfenced(word, [...unfencedOf(word), ...unfencedOf(current?.runId ?? "")]),
          rules.releasedVersion(intent.version, stateVersionOf(current?.runId)),
        ),
        ...(next === undefined ? {} : { next }),
      };
  accept(claimant, attempt, t, now);
}
