import type { Now } from "../../base/time.ts";
import type { Outcome } from "../../claimant/proposal.ts";
import { guestKey } from "../../formats/messages.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { areRunsEqual } from "../../formats/run-id.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { exemptFromCordon } from "../leaving/drain-terms.ts";
import { onDiskOutcome } from "../running/added-disks.ts";
import { onGuardWritten } from "../running/guarding.ts";
import { onPinWritten } from "../running/pinning.ts";
import { onVersionConfirmed } from "../running/state-record.ts";
import { requireObservation } from "../state/action.ts";
import { endArrival } from "../state/arrival.ts";
import { delayProposal, endClaimRequest } from "../state/candidacy.ts";
import {
  free,
  noteMayHaveMissedStop,
  ownedClaim,
  postponeRefresh,
  refreshAt,
  scheduleRefresh,
} from "../state/claim.ts";
import { learnFromRegister, learnPin, retrySilenceCheck, retryVerificationAt } from "../state/known-claim.ts";
import { inheritCrashes, inheritRun } from "../state/runs.ts";
import { noteTakeover } from "../state/start.ts";
import { type GuestState, isActive } from "../state.ts";
import { isAdvertisedByOwner, verifyClaim } from "./claim-verification.ts";
import { onRecordMissing } from "./readiness.ts";

/** Records one outcome. The guest's next evaluation decides what to do about it. */
export function onOutcome(context: ControllerContext, g: GuestState, outcome: Outcome, now: Now): void {
  switch (outcome.kind) {
    case "chosen":
      onChosen(context, g, outcome, now);
      if (outcome.disk !== undefined) onDiskOutcome(context, g, outcome.disk, now);
      return;
    case "settled":
      onSettled(g, outcome.value, now);
      return;
    case "elsewhere":
      // A host that only read the register keeps its delay: back-to-back PREPAREs would preempt a claimant forever.
      delayProposal(g, outcome.intent === "refresh" ? Math.max(g.nextTryMs, outcome.retryAtMs) : outcome.retryAtMs);
      onElsewhere(context, g, outcome.intent, outcome.value, now);
      if (outcome.lacksRecord === true) onRecordMissing(context, g, outcome.value);
      if (outcome.isLeftOver === true && g.claim.is === "free") verifyClaim(context, g, now);
      return;
    case "failed":
      // So does a host that failed to verify a claim. Otherwise each would trigger the other without a pause.
      delayProposal(g, isVerification(g, outcome) ? Math.max(g.nextTryMs, outcome.retryAtMs) : outcome.retryAtMs);
      if (outcome.intent === "refresh") refreshAt(g, outcome.retryAtMs);
      // Without this claim, the guest would count as never claimed, and wait for its dead owner's report for ever.
      if (outcome.found !== undefined && isVerification(g, outcome)) learn(context, g, outcome.found, now);
      // A failed claim does not show whether a silent owner is alive, so check again soon.
      if (outcome.intent === "claim") retrySilenceCheck(g);
      if (outcome.intent === "refresh") retryVerificationAt(g, outcome.retryAtMs);
      return;
  }
}

function isVerification(g: GuestState, { intent }: Outcome): boolean {
  return intent === "refresh" && g.claim.is === "free" && !isActive(g);
}

/** Postpones the next refresh, unless the claim has changed since it was sent or is due again for another reason. */
function onSettled(g: GuestState, { inc, epoch, run }: RegisterValue, now: Now): void {
  const claim = ownedClaim(g);
  const isCurrent = claim?.inc === inc && claim.epoch === epoch && areRunsEqual(claim.run, run);
  if (isCurrent && g.nextRefreshMs > now.bootMs) postponeRefresh(g, now);
}

function onChosen(
  context: ControllerContext,
  g: GuestState,
  { intent, value, everywhere }: Extract<Outcome, { kind: "chosen" }>,
  now: Now,
): void {
  const { known } = g;
  learn(context, g, value, now);
  context.advertChanged(g);
  if (intent === "release") {
    if (!context.rules.forgetsBeforeTelling()) context.outbox.persist({ kind: "owned", guest: g.guest, value: null });
    if (value.next !== undefined && (value.run.name !== "" || value.run.note !== undefined))
      context.gossip.sendDirectly(guestKey(g.guest), value.next);
    if (g.claim.is === "released") setClaim(context, g, free);
    return;
  }
  if (intent === "refresh") {
    noteMayHaveMissedStop(g, false);
    onPinWritten(context, g, value, now);
    onGuardWritten(context, g, value);
    const isCurrent = areRunsEqual(value.run, ownedClaim(g)?.run ?? value.run);
    if (isCurrent) onVersionConfirmed(context, g);
    if (!isCurrent) refreshAt(g, now.bootMs);
    else if (everywhere) postponeRefresh(g, now);
    return;
  }
  // The claim was won for an incarnation that has ended since. The new incarnation can claim the register again.
  if (value.inc !== context.holder.identity.inc || context.here.clearing) return;
  const { inc, epoch, run } = value;
  // A copy that never stopped is as recent as its disks, whichever host claimed the guest before.
  const neverStopped = g.claim.is === "adopting" && g.observed?.state === "running";
  const { arrival } = g;
  const hasArrived = arrival !== undefined && arrival.dropped === undefined && run.name === arrival.ticket;
  const staleCopy =
    arrival === undefined ? isActive(g) && !neverStopped && !context.rules.keepsFoundCopy(epoch) : !hasArrived;
  setClaim(context, g, {
    is: "owned",
    claim: {
      inc,
      epoch,
      run,
      by: "quorum",
      ...(run.pin !== undefined && { pinState: "requested" }),
      ...(staleCopy && { staleCopy }),
      ...(hasArrived && arrival.pausedByHand && { pausedByHand: true }),
    },
  });
  exemptFromCordon(context, g.guest);
  endArrival(g);
  // The last observation may predate the arrival of the copy.
  if (arrival !== undefined && !isActive(g)) requireObservation(g);
  if (hasArrived) {
    inheritRun(g.runs);
    context.outbox.log({
      level: "info",
      code: "MOVED",
      guest: g.guest,
      text: `${g.guest} migrated live from ${arrival.from}`,
    });
  }
  endClaimRequest(g);
  const note = known?.run.note;
  if (note?.kind === "crashing" && !context.isNameReused(g.guest)) inheritCrashes(g.runs, now);
  const storeLostOn = note?.kind === "lost-store" ? note.host : undefined;
  const former = known?.owner ?? storeLostOn;
  // The host that lost its store may need no fence, but it could not release its locks.
  const advert = storeLostOn === context.self ? undefined : context.gossip.store.hosts.get(storeLostOn ?? "");
  const fenced = storeLostOn === undefined || advert === undefined ? [] : [{ host: storeLostOn, inc: advert.inc }];
  noteTakeover(g, former === context.self ? undefined : former, fenced);
  scheduleRefresh(g, now);
  context.outbox.log({
    level: "info",
    code: "CLAIMED",
    guest: g.guest,
    epoch,
    text: `${g.guest} claimed, epoch ${epoch}`,
  });
}

function onElsewhere(
  context: ControllerContext,
  g: GuestState,
  intent: Outcome["intent"],
  value: RegisterValue | undefined,
  now: Now,
): void {
  // The release ends first: a host learns that its known claim is a leftover only while it has no claim.
  if (intent === "release" && g.claim.is === "released") setClaim(context, g, free);
  if (value !== undefined) learn(context, g, value, now);
  // After `reset-quorum` the register may lack the known claim, and with it the pin.
  if (intent === "refresh" && value?.run.pin === undefined) learnPin(g, undefined);
  context.advertChanged(g);
  if (intent === "release") return;
  // An incoming copy is expected to have another owner until its migration ends.
  if (g.arrival !== undefined) return;
  const other = value !== undefined && value.owner !== null && value.owner !== context.self;
  if (intent === "refresh" && g.claim.is === "owned") loseClaim(context, g, value);
  if (value?.owner && other && isActive(g) && g.claim.is !== "owned")
    setClaim(context, g, { is: "lost", to: value.owner });
}

/** The register no longer shows the claim, because of `confirm-dead` or a fence that this host has not learned of. */
function loseClaim(context: ControllerContext, g: GuestState, value: RegisterValue | undefined): void {
  setClaim(context, g, free);
  context.outbox.log({
    level: "alarm",
    code: "CLAIM_LOST",
    guest: g.guest,
    text: `the voters name ${value?.owner ?? "no host"} as its owner`,
  });
}

/** Records the register's value, which takes precedence over adverts of the same epoch. */
function learn(context: ControllerContext, g: GuestState, value: RegisterValue, now: Now): void {
  if (g.known !== undefined && g.known.epoch > value.epoch && !isGossipLeftover(context, g)) return;
  learnFromRegister(g, value, now);
}

/**
 * Whether the known claim is a leftover from gossip mode that its owner no longer advertises. Other hosts remember such
 * a claim after a change to quorum mode, with an epoch that no register has.
 */
function isGossipLeftover(context: ControllerContext, g: GuestState): boolean {
  const owner = g.known?.owner ?? null;
  if (owner === null || isActive(g) || g.claim.is !== "free") return false;
  return owner === context.self || !isAdvertisedByOwner(context, g);
}
