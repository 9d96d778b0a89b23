/**
 * Guests that come and go: what a host keeps of one that policy promises no more here, and for how long.
 *
 * Everything that a host knows of a guest without owning it or seeing it is hearsay: the registers have it too, and a host that wants the
 * guest asks them. So it can be dropped; not at once, for policy reaches hosts one by one, and who promises the guest still is
 * told meanwhile that it is free. The registers outlast it (protocol, step 18).
 */
import { forgetAfterMs } from "../collection/retention.ts";
import type { Now } from "../time.ts";
import type { GuestId } from "../types.ts";
import type { ControllerContext } from "./context.ts";
import { type GuestState, isActive } from "./state.ts";

/** Names that were promised once are remembered as far as there are this many besides the present ones; the last promised stay. */
export const promisedNamesMax = 10_000;

/** One look at whether it can be forgotten now. */
export function isForgettable(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.promise !== undefined || !isQuiet(context, g)) {
    g.quietSinceMs = undefined;
    return false;
  }
  g.quietSinceMs ??= now.bootMs;
  return now.bootMs - g.quietSinceMs >= forgetAfterMs(context.here.retentionMs);
}

/** Nothing of it is here, nothing is under way, and no other part waits for anything. */
function isQuiet({ here, claimant }: ControllerContext, g: GuestState): boolean {
  if (!here.policySeen || !here.observedOnce || isActive(g)) return false;
  const kept = [g.act, g.forced, g.release, g.earlier, g.arrival];
  if (g.claim.is !== "free" || kept.some((each) => each !== undefined)) return false;
  return !g.resumeInFlight && !g.awaitsObservation && !g.claimRequested && !claimant.isTrying(g.guest);
}

/** Puts the present names behind the earlier ones and drops the oldest of those, where there are too many. True when one is new. */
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
