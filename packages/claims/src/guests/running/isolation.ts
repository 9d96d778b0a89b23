/**
 * Stops guests when the lease has expired, because they may run elsewhere from D_A on. The dead-man does this
 * independently; the agent does it too, so that either process suffices.
 */
import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { force } from "../actions.ts";
import type { ControllerContext } from "../context.ts";
import { noteMayHaveMissedStop } from "../state/claim.ts";
import { noteCondition } from "../state/conditions.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, isActive } from "../state.ts";
import { isFrozen, setFrozenPhase } from "./frozen.ts";

export function isolate(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const sinceMs = noteCondition(g, "isolatedSinceMs", now);
  if (!isActive(g)) {
    noteMayHaveMissedStop(g, true);
    setPhase(g, "isolated", "off: this host has no lease");
    return;
  }
  const { onIsolated } = promise;
  const downAtMs = onIsolated.kind === "pause-then-down" ? sinceMs + onIsolated.afterMs : undefined;
  if (onIsolated.kind === "down" || (downAtMs !== undefined && now.bootMs >= downAtMs)) {
    destroyIsolated(context, g, now);
    return;
  }
  if (downAtMs !== undefined) context.wakeGuest(g, downAtMs);
  if (g.observed?.state === "running") force(context, g, "suspend", "this host has no lease", now);
  if (isFrozen(context, g)) setFrozenPhase(g, false);
  else setPhase(g, "isolated", "paused: this host has no lease");
}

function destroyIsolated(context: ControllerContext, g: GuestState, now: Now): void {
  force(context, g, "destroy", "this host has no lease, and on_isolated requires it to be down", now);
  setPhase(g, "isolated", "stopped: this host has no lease");
}
