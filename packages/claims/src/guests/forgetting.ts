/**
 * Decides how long a host keeps the state of a guest that policy no longer promises here.
 *
 * If a host neither owns nor observes the guest, its state is only a cache: the registers have it too, and a host that
 * wants the guest asks them. So it can be dropped, but not immediately. Policy reaches hosts one by one, and hosts that
 * still promise the guest must learn meanwhile that it is free. The registers are kept longer (protocol, step 18).
 */
import { forgetAfterMs } from "../base/retention.ts";
import type { Now } from "../base/time.ts";
import type { GuestId } from "../base/types.ts";
import type { ControllerContext } from "./context.ts";
import { endCondition, noteCondition } from "./state/conditions.ts";
import { type GuestState, isActive } from "./state.ts";

/** Limit on formerly promised names that are remembered in addition to the current ones. The most recent are kept. */
export const promisedNamesMax = 10_000;

export function isForgettable(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.promise !== undefined || !isQuiet(context, g)) {
    endCondition(g, "quietSinceMs");
    return false;
  }
  return now.bootMs - noteCondition(g, "quietSinceMs", now) >= forgetAfterMs(context.here.retentionMs);
}

function isQuiet({ here, claimant }: ControllerContext, g: GuestState): boolean {
  if (!here.policySeen || !here.observedOnce || isActive(g)) return false;
  const kept = [g.action, g.forced, g.release, g.earlierFeedEntry, g.arrival];
  if (g.claim.is !== "free" || kept.some((each) => each !== undefined)) return false;
  return !g.resumeInFlight && !g.awaitsObservation && !g.claimRequested && !claimant.isProposing(g.guest);
}

/** Moves the current names to the end of `ever` and drops the oldest above the limit. True if a name is new. */
export function rememberNames(ever: Set<GuestId>, present: ReadonlySet<GuestId>): boolean {
  let isNew = false;
  for (const name of present) {
    isNew = !ever.delete(name) || isNew;
    ever.add(name);
  }
  for (const oldest of ever) {
    if (ever.size <= present.size + promisedNamesMax) break;
    ever.delete(oldest);
  }
  return isNew;
}
