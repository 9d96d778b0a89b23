/** Handles a pinned claim that this host does not hold (protocol, step 23). */

import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import { pinRetryMs } from "../../claimant/on-prepare-reply.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, stateOf } from "../context.ts";
import { learnFromRegister } from "../state/known-claim.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, isActive } from "../state.ts";
import { claimObstacle } from "./candidates.ts";
import { verifyClaim, verifyDueMs } from "./claim-verification.ts";

/**
 * Returns true, and sets the guest's phase, if the claim is pinned to another machine.
 * @param dueMs from when (boot time) the guest would fail over without the pin
 */
export function awaitsPinnedOwner(context: ControllerContext, g: GuestState, dueMs: number, now: Now): boolean {
  const owner = g.known?.owner;
  if (!context.pins.isElsewhere(g.known)) return false;
  const machine = owner === context.self ? `another machine named ${owner}` : owner;
  const remedy =
    dueMs > now.bootMs
      ? ""
      : `, where it may be running; if that machine is off, \`berth confirm-dead ${owner}\` ends the pin`;
  setPhase(g, "idle", `pinned to ${machine}${remedy}`);
  context.ignoreDeadMan(g);
  if (g.promise?.eligible !== true) return true;
  // The owner may have removed the pin just before it fell silent.
  const readMs = Math.min(
    Math.max(dueMs, g.lastVerifiedMs + pinRetryMs, g.nextTryMs),
    verifyDueMs(context, g) ?? Number.POSITIVE_INFINITY,
  );
  if (readMs <= now.bootMs) verifyClaim(context, g, now);
  else context.wakeGuest(g, readMs);
  return true;
}

/** Advertises a pin that a claim of another name has met, so that its owner releases it if the guest is gone. */
export function notePinnedHolder(context: ControllerContext, guest: GuestId, value: RegisterValue, now: Now): void {
  const g = stateOf(context, guest);
  if (g.claim.is !== "free") return;
  learnFromRegister(g, value, now);
  context.advertChanged(g);
  context.touch(g);
}

/** Releases a pin that has outlived this machine's claim, if the guest will not start here. No other host can do so. */
export function releaseLeftoverPin(context: ControllerContext, g: GuestState, now: Now): void {
  const { here, pins, holder, claimant } = context;
  const { known, promise } = g;
  if (g.claim.is !== "free" || known === undefined || !pins.isOwn(known) || isActive(g) || g.action !== undefined)
    return;
  if (
    !here.policySeen ||
    !here.observedOnce ||
    !here.hypervisorUp ||
    !holder.isLeased(now) ||
    claimant.isProposing(g.guest)
  )
    return;
  const obstacle = promise?.mode === "quorum" ? claimObstacle(context, g, promise, now) : "unpromised";
  if (obstacle === undefined || obstacle === "unchecked" || obstacle === "shutdown") return;
  setClaim(context, g, { is: "released", claim: { inc: known.inc, epoch: known.epoch, registered: known.epoch } });
}
