import type { HostEvent } from "../../base/events.ts";
import type { Now } from "../../base/time.ts";
import { canBeginAction, force } from "../actions.ts";
import { type ControllerContext, deadManAlive } from "../context.ts";
import { expectCrash } from "../state/runs.ts";
import { type GuestState, isUnknown } from "../state.ts";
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
  else if (mayRestart(context, g, now)) {
    expectCrash(g.runs, "silent");
    force(context, g, "destroy", "its guest agent stopped answering", now);
  }
  context.touch(g);
}

function mayRestart(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { here, holder } = context;
  const isRunning = g.promise?.wanted === "running" && g.phase === "running" && g.observed?.state === "running";
  const isUndisturbed = canBeginAction(context, g, now) && !isUnknown(g) && g.storeLoss === undefined;
  return isRunning && isUndisturbed && here.hypervisorUp && deadManAlive(here, now) && holder.isSteady(now);
}
