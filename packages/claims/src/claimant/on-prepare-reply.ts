/** Handles PREPARE replies (protocol, step 7): the highest value accepted in a majority decides what is written. */

import { majority } from "../base/quorum.ts";
import { isRecordCurrent } from "../base/state-version.ts";
import type { Now } from "../base/time.ts";
import type { PrepareReply } from "../formats/messages.ts";
import { decodeRegister, emptyRegister } from "../formats/registers.ts";
import { noRun, type Run } from "../formats/run-id.ts";
import { accept, fenceFirst, isMinorityValue, tooManyUnfenced } from "./accept-phase.ts";
import { type Attempt, attemptKey } from "./attempt.ts";
import { claimEpoch } from "./claim-epoch.ts";
import type { Claiming } from "./claiming.ts";
import { decideAfterRead, decideResourceClaim } from "./on-resource.ts";
import type { Intent, Proposal } from "./proposal.ts";
import { unfencedAfter } from "./unfenced.ts";

/** How long other hosts leave a released guest to the host named in its release (protocol, step 10). */
export const reservedMs = 5_000;
/** Retry interval for a register that does not contain the migration ticket yet. */
const ticketRetryMs = 1_000;
/** Longer than readiness needs to report a missing state record. The record's arrival ends the wait. */
const recordRetryMs = 5_000;

/** Retry interval for a claim that is pinned to another machine. */
export const pinRetryMs = 5_000;

export function onPrepareReply(claimant: Claiming, reply: PrepareReply, now: Now): void {
  const attempt = claimant.attempts.get(attemptKey(reply.ballot));
  if (attempt === undefined) return;
  for (const result of reply.results) {
    const proposal = attempt.proposals.get(result.guest);
    if (proposal === undefined || proposal.phase !== "preparing") continue;
    if (result.rejectedBy !== undefined) {
      claimant.sawBallot(result.rejectedBy);
      onRejected(claimant, attempt, proposal, reply.voter, now);
      continue;
    }
    onPromise(claimant, attempt, proposal, reply, result, now);
  }
}

export function onRejected(claimant: Claiming, attempt: Attempt, proposal: Proposal, voter: string, now: Now): void {
  const { length } = claimant.deps.membership.config.voters;
  if (!proposal.rejections.includes(voter)) proposal.rejections.push(voter);
  // An operator waits for a stop, so it is retried at once instead of waiting for a voter that may be down.
  if (proposal.intent.kind === "stop" || proposal.rejections.length > length - majority(length))
    claimant.fail(attempt, proposal, "a higher ballot was promised", now);
}

function onPromise(
  claimant: Claiming,
  attempt: Attempt,
  proposal: Proposal,
  reply: PrepareReply,
  result: PrepareReply["results"][number],
  now: Now,
): void {
  const { rules, membership } = claimant.deps;
  proposal.promises.push(reply.voter);
  const { acceptedBallot, value } = result;
  if (acceptedBallot !== undefined && value !== undefined) {
    const owner = reply.owners.find((o) => o.host === value.owner && o.inc === value.inc);
    if (proposal.best === undefined || rules.isHigher(acceptedBallot, proposal.best.ballot))
      proposal.best = { ballot: acceptedBallot, value: decodeRegister(proposal.guest, value), at: [reply.voter] };
    else if (attemptKey(acceptedBallot) === attemptKey(proposal.best.ballot)) proposal.best.at.push(reply.voter);
    if (owner !== undefined)
      proposal.owners.set(reply.voter, { host: owner.host, inc: owner.inc, fromMs: now.bootMs + owner.remainingMs });
  }
  if (rules.isQuorum(membership.voterIds, proposal.promises)) decide(claimant, attempt, proposal, now);
}

function decide(claimant: Claiming, attempt: Attempt, proposal: Proposal, now: Now): void {
  switch (proposal.intent.kind) {
    case "claim":
      decideClaim(claimant, attempt, proposal, proposal.intent, now);
      return;
    case "refresh":
      decideRefresh(claimant, attempt, proposal, proposal.intent.run, now);
      return;
    case "release":
      decideRelease(claimant, attempt, proposal, proposal.intent, now);
      return;
    case "stop":
      proposal.value = proposal.best?.value ?? emptyRegister;
      accept(claimant, attempt, proposal, now);
      return;
    case "hold":
      decideResourceClaim(claimant, attempt, proposal, proposal.intent.leader, now);
      return;
    case "look":
      decideAfterRead(claimant, attempt, proposal, now);
      return;
  }
}

/** Accepts if the register is free or names this incarnation. Any other owner is first fenced at a majority. */
function decideClaim(
  claimant: Claiming,
  attempt: Attempt,
  proposal: Proposal,
  { evenIfReserved, ticket, needsTicket, heldRecord, knowsNoOwner }: Extract<Intent, { kind: "claim" }>,
  now: Now,
): void {
  const { rules, self, holder, pins } = claimant.deps;
  const current = proposal.best?.value;
  if (pins.isElsewhere(current)) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + pinRetryMs });
    return;
  }
  const reserved = current?.owner === null && current.next !== undefined && current.next !== self;
  if (reserved && !evenIfReserved) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + reservedMs });
    return;
  }
  const isTicketConfirmed = ticket !== undefined && rules.resumesArrived(ticket, current);
  if (needsTicket === true && !isTicketConfirmed) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs + ticketRetryMs });
    return;
  }
  const isTakeover = current !== undefined && current.owner !== null && current.owner !== self;
  // The owner has rebooted and is back. The next plan knows that, and reserves the guest for it.
  if (isTakeover && knowsNoOwner === true && claimant.deps.advertisedInc(current.owner) > current.inc) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs });
    return;
  }
  const hasRecord = heldRecord === undefined || isRecordCurrent(heldRecord, current?.run.version);
  if (isTakeover && !rules.fencesWithRecord(hasRecord)) {
    const retryAtMs = now.bootMs + recordRetryMs;
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs, lacksRecord: true });
    return;
  }
  const unfenced = claimant.deps.fencesDisks(proposal.guest)
    ? unfencedAfter(current, self, rules)
    : (current?.run.unfenced ?? []).filter(({ host, needsPowerOff }) => needsPowerOff && host !== self);
  if (unfenced === undefined) {
    claimant.fail(attempt, proposal, tooManyUnfenced, now);
    return;
  }
  const earlier = claimant.deps.earlierClaims(proposal.guest);
  const found = current ?? emptyRegister;
  // Some guests have no records, such as those in a cloud.
  const isRecorded = (heldRecord ?? found.run.version) !== undefined;
  const isRunLost = isRecorded && (earlier.lastRun?.epoch ?? 0) > found.epoch;
  const version = rules.requiresLostRun(isRunLost) ? earlier.lastRun : rules.inheritedVersion(found.run.version);
  const highest = rules.epochToExceed(Math.max(found.epoch, earlier.epoch), [heldRecord, found.run.version, version]);
  proposal.value = {
    owner: self,
    inc: holder.identity.inc,
    epoch: claimEpoch(claimant.deps, highest),
    run: {
      name: isTicketConfirmed ? ticket : claimant.newRunName(),
      unfenced,
      version,
      pin: pins.isOwn(current) ? pins.own : undefined,
      guard: claimant.deps.guardOf(proposal.guest),
    },
  };
  if (current === undefined || current.owner === null || !rules.needsFence(current, self, holder.identity.inc)) {
    accept(claimant, attempt, proposal, now);
    return;
  }
  fenceFirst(claimant, attempt, proposal, current.owner, current, now);
  return;
}

/**
 * Rewrites this host's claim; any other value means that the claim was lost. A host without a claim (no `run`) that
 * finds a value at a minority writes it to a majority. Otherwise two hosts whose claims reached one voter each would
 * defer to each other forever.
 */
function decideRefresh(claimant: Claiming, attempt: Attempt, proposal: Proposal, own: Run | undefined, now: Now): void {
  const { self, holder, pins, guardOf } = claimant.deps;
  const run = own && { ...own, guard: guardOf(proposal.guest) };
  const current = proposal.best?.value;
  // The pin has kept all other machines away, so the same run continues under this incarnation.
  if (
    run?.pin !== undefined &&
    current?.run.name === run.name &&
    pins.isOwn(current) &&
    current.inc < holder.identity.inc
  ) {
    proposal.value = { ...current, inc: holder.identity.inc, epoch: claimEpoch(claimant.deps, current.epoch), run };
    fenceFirst(claimant, attempt, proposal, self, current, now);
    return;
  }
  if (current?.owner !== self || current.inc !== holder.identity.inc) {
    if (typeof current?.owner === "string" && isMinorityValue(claimant, proposal) && run === undefined) {
      proposal.value = current;
      accept(claimant, attempt, proposal, now);
      return;
    }
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs });
    return;
  }
  proposal.value = run?.name === current.run.name ? { ...current, run } : current;
  accept(claimant, attempt, proposal, now);
}

/** Another host's claim or a newer one needs no release. */
function decideRelease(
  claimant: Claiming,
  attempt: Attempt,
  proposal: Proposal,
  intent: Extract<Intent, { kind: "release" }>,
  now: Now,
): void {
  const { rules, self, holder } = claimant.deps;
  const current = proposal.best?.value;
  const isReleased = current?.owner === null && current.epoch === rules.nextEpoch(intent.epoch);
  if (
    current !== undefined &&
    !isReleased &&
    (current.owner !== self || current.epoch > intent.epoch || claimant.deps.pins.isElsewhere(current))
  ) {
    claimant.finish(attempt, proposal, { kind: "elsewhere", value: current, retryAtMs: now.bootMs });
    return;
  }
  const { next, handover = noRun } = intent;
  proposal.value = isReleased
    ? current
    : {
        owner: null,
        inc: 0,
        epoch: rules.nextEpoch(current?.epoch ?? intent.epoch),
        run: {
          ...handover,
          // Keep the unfenced hosts: an owner that releases the guest without starting it has not fenced them.
          unfenced: [...handover.unfenced, ...(current?.run.unfenced ?? [])],
          version: rules.releasedVersion(intent.version, current?.run.version),
        },
        ...(next === undefined ? {} : { next }),
      };
  // A host with a lease also releases claims that it merely found in its name, and whose guest may run on its clone.
  // That lease proves nothing about the earlier incarnation if a new voter set has copied a minority's fence.
  const isEarlier = current?.owner === self && current.inc < holder.identity.inc;
  if (isEarlier && holder.isLeased(now)) fenceFirst(claimant, attempt, proposal, self, current, now);
  else accept(claimant, attempt, proposal, now);
}
