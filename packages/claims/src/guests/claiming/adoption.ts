/**
 * Adoption: a guest that ran before Berth knew of it is claimed *before* anything is done to it, so installing an agent
 * never pauses a production guest.
 *
 * A guest is adopted only if policy promises it on this host for the first time; that distinguishes it from a guest
 * started manually on the wrong host. The names promised so far are persisted, and so is an adoption in progress.
 */
import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { force } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, freeSlots } from "../context.ts";
import { stop } from "../leaving/stopping.ts";
import { delayProposal } from "../state/candidacy.ts";
import { type Claim, free } from "../state/claim.ts";
import { endCondition, noteCondition } from "../state/conditions.ts";
import { cancelStopping } from "../state/departure.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, ownerOf, whyDown } from "../state.ts";
import { mayAdopt } from "./candidates.ts";
import { copiesOf } from "./copies.ts";
import { type Copy, survivor } from "./survivor-order.ts";

/** The bid window: how long a host waits for adverts of other copies before it claims a guest that it found running. */
export const bidMs = 3_000;
const retryMs = 1_000;
const rivalPollMs = 100;

export function beginAdoption(context: ControllerContext, g: GuestState, ours: boolean, now: Now): void {
  endCondition(g, "outrankedSinceMs");
  setClaim(context, g, { is: "adopting", untilMs: now.bootMs + bidMs, ours });
}

/**
 * Waits for the bid window and a steady lease, then claims the guest unless another copy outranks it. The lease must be
 * steady because the guest pauses with it from the proposal on, and a host whose agent has just started may be too busy
 * to keep it. Returns false if this copy yielded and is therefore unowned.
 */
export function adopt(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  { untilMs, ours }: Extract<Claim, { is: "adopting" }>,
  now: Now,
): boolean {
  const winner = survivor(g.guest, promise.keep, copiesOf(context, g, promise, now));
  const rival = winner?.host === context.self ? undefined : winner;
  const isUnconfirmed = rival !== undefined && !isAlive(context, g, rival, ours, now);
  if (!isUnconfirmed) endCondition(g, "outrankedSinceMs");
  if (rival !== undefined && !isUnconfirmed) {
    setClaim(context, g, free);
    const text = `${g.guest} also runs on ${rival.host}, which keeps it`;
    context.outbox.log({ level: "alarm", code: "DUPLICATE_YIELDS", guest: g.guest, text });
    return false;
  }
  setPhase(g, "adopting", ours ? "runs here; being claimed" : "found running; claiming it without interrupting it");
  if (ours && g.observed?.state === "running" && context.rules.mustSuspend(context.holder.isLeased(now)))
    force(context, g, "suspend", "this host has no lease", now);
  // The voters accept no claim of a stopped guest.
  if (promise.stoppedBy !== undefined) {
    stop(context, g, { why: whyDown(promise), next: undefined }, now);
    return true;
  }
  cancelStopping(g);
  if (isUnconfirmed && !rival.holdsClaim) {
    setPhase(g, "adopting", `found running; ${rival.host} has also reported a copy, but has been silent since`);
    context.wakeGuest(g, now.bootMs + rivalPollMs);
    return true;
  }
  // The voters know whether a rival's claim still holds, so they are asked at once.
  const atMs = Math.max(isUnconfirmed ? 0 : untilMs, g.nextTryMs);
  if (now.bootMs >= atMs) {
    if (mayAdopt(context, now) && (ours || context.holder.isSteady(now))) {
      if (!ours && !takeSlot(context, g, now)) return true;
      if (!ours && context.rules.protectsFromProposal()) setClaim(context, g, { is: "adopting", untilMs, ours: true });
      context.claimant.propose(g.guest, { kind: "claim", evenIfReserved: true }, ownerOf(g));
    }
    delayProposal(g, now.bootMs + retryMs);
  }
  context.wakeGuest(g, Math.max(atMs, g.nextTryMs));
  return true;
}

/** A guest that was found running needs no lease before its proposal, so waiting for busy voters is harmless. */
function takeSlot(context: ControllerContext, g: GuestState, now: Now): boolean {
  const isFree = freeSlots(context.here, "claiming") > 0;
  if (isFree) context.here.claimPace.begin(now);
  else context.awaitSlot(g, "claiming");
  return isFree;
}

/**
 * A rival counts only if its host has been seen since the conflict was, because the host may have failed. Only a copy
 * that no lease protects yields to an advertised claim without that proof.
 */
function isAlive(
  { gossip, rules }: ControllerContext,
  g: GuestState,
  { host, holdsClaim }: Copy,
  isProtected: boolean,
  now: Now,
): boolean {
  const sinceMs = noteCondition(g, "outrankedSinceMs", now);
  return (holdsClaim && !isProtected) || rules.yieldsToReport((gossip.lastSeenMs(host) ?? 0) > sinceMs);
}
