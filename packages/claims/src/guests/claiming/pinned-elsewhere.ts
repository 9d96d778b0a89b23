/** Handles a pinned or unguarded claim that this host does not hold (protocol, steps 23 and 27). */

import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import { pinRetryMs } from "../../claimant/on-prepare-reply.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, stateOf } from "../context.ts";
import { unguardedText } from "../running/disk-fence.ts";
import { hasUnguardedOwner } from "../running/guarding.ts";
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
  rereadRegister(context, g, dueMs, now);
  return true;
}

/** Returns true, and sets the guest's phase, if only the guard that its owner lacks keeps it from failing over. */
export function awaitsUnguardedOwner(context: ControllerContext, g: GuestState, dueMs: number, now: Now): boolean {
  const owner = g.known?.owner;
  if (!owner || dueMs > now.bootMs || g.promise?.wanted === "down" || !hasUnguardedOwner(context, g, now)) return false;
  const why = unguardedText(owner);
  if (g.reasonCode !== "OWNER_UNGUARDED")
    context.outbox.log({
      level: "alarm",
      code: "OWNER_UNGUARDED",
      guest: g.guest,
      host: owner,
      text: `${g.guest}: ${why}`,
    });
  setPhase(g, "idle", why, "OWNER_UNGUARDED");
  rereadRegister(context, g, dueMs, now);
  return true;
}

/** The owner may have changed its claim just before it fell silent. */
function rereadRegister(context: ControllerContext, g: GuestState, dueMs: number, now: Now): void {
  context.ignoreDeadMan(g);
  if (g.promise?.eligible !== true) return;
  const readMs = Math.min(
    Math.max(dueMs, g.lastVerifiedMs + pinRetryMs, g.nextTryMs),
    verifyDueMs(context, g) ?? Number.POSITIVE_INFINITY,
  );
  if (readMs <= now.bootMs) verifyClaim(context, g, now);
  else context.wakeGuest(g, readMs);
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
