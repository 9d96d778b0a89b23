/** Promises come in (protocol, step 7): take the highest accepted value of a majority, then decide what may be written. */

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

/** How long others leave a handed-over guest to the host named in it (protocol, step 10), before they look again. */
export const reservedMs = 5_000;
/** How soon the register is read again for a ticket that is not there yet. */
const ticketAgainMs = 1_000;

/** One voter's promises and refusals, for every guest of the ballot that still waits for them. */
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

/** One voter said no. With too few left to say yes the try is over. */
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

/** A majority promised: what does the highest accepted value allow? */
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

/** Free, or already (me, my inc): accept. Another owner: fence it at a majority first. */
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
 * The claim must still be what it was; anything else means that it was lost. What a host without a claim (no `runId`) finds at a minority is
 * brought to a majority: two hosts whose claims reached one voter each would else name one another for ever.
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

/** Ours still: write "no owner" with the next epoch. Another host's or newer: there is nothing left to tell. */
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
        // A host that gives it up without a start has fenced no other for it.
        runId: withStateVersion(
          withUnfenced(word, [...unfencedOf(word), ...unfencedOf(current?.runId ?? "")]),
          rules.releasedVersion(intent.version, stateVersionOf(current?.runId)),
        ),
        ...(next === undefined ? {} : { next }),
      };
  accept(claimant, attempt, t, now);
}
