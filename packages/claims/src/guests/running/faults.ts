import type { HostEvent } from "../../base/events.ts";
import type { Now } from "../../base/time.ts";
import { canBeginAction, force } from "../actions.ts";
import { type ControllerContext, deadManAlive } from "../context.ts";
import { ownedClaim } from "../state/claim.ts";
import { expectCrash } from "../state/runs.ts";
import { type GuestState, isUnknown } from "../state.ts";
import { isFrozen } from "./frozen.ts";
import { noteReset } from "./runs.ts";

export function onGuestFault(
  context: ControllerContext,
  event: Extract<HostEvent, { kind: "guest-fault" }>,
  now: Now,
): void {
  const g = context.all.get(event.guest);
  if (g?.claim.is !== "owned" || g.observed === undefined || context.holds.ofGuest(g.guest) !== undefined) return;
  if (event.fault === "watchdog-reset") noteReset(context, g, now);
  else if (event.fault === "watchdog-poweroff") expectCrash(g.runs, "watchdog");
  else if (event.fault === "writes-failing") pauseUntilLeased(context, g, now);
  else if (event.fault === "writes-fenced") restartFenced(context, g, now);
  else if (
    isRunning(g) &&
    g.storeLoss === undefined &&
    canBeginAction(context, g, now) &&
    mayRestart(context, g, now)
  ) {
    expectCrash(g.runs, "silent");
    force(context, g, "destroy", "its guest agent stopped answering", now);
  }
  context.touch(g);
}

/** The guest is resumed with the next lease, like any other that Berth has paused. */
function pauseUntilLeased(context: ControllerContext, g: GuestState, now: Now): void {
  if (isRunning(g) && !context.holder.isLeased(now))
    force(context, g, "suspend", "its writes fail, and this host has no lease", now);
}

/** Also restarts a guest that the broken disk keeps paused, but none that an operator or a job has paused. */
function restartFenced(context: ControllerContext, g: GuestState, now: Now): void {
  const claim = ownedClaim(g);
  const cannotResume = g.observed?.state === "paused" && (g.observed.cause === "io-error" || g.phase === "starting");
  if (claim?.inc !== context.holder.identity.inc || claim.pausedByHand === true) return;
  if (!(isRunning(g) || cannotResume) || !mayRestart(context, g, now)) return;
  expectCrash(g.runs, "fenced");
  force(context, g, "destroy", "a storage fence broke its writes", now);
}

function isRunning(g: GuestState): boolean {
  return g.phase === "running" && g.observed?.state === "running";
}

function mayRestart(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { here, holder } = context;
  const isWanted = g.promise?.wanted === "running";
  const isUndisturbed = g.action === undefined && !g.awaitsObservation && !isFrozen(context, g) && !isUnknown(g);
  return isWanted && isUndisturbed && here.hypervisorUp && deadManAlive(here, now) && holder.isSteady(now);
}
