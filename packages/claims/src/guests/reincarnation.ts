/**
 * A new incarnation (protocol, step 9): fenced by a majority, or after a reboot. Everything that the old one owned is taken down
 * and confirmed gone *first*; the new one would be granted leases, and the dead-man's deadline would move on for a copy
 * that runs under a claim which is no longer this host's.
 */
import type { Now } from "../time.ts";
import { force } from "./actions.ts";
import { free, ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import type { ControllerContext } from "./context.ts";
import { type GuestState, isActive, setPhase } from "./state.ts";

/** Owned by votes, or on the dead-man's list of this boot although the store knows nothing of it (a wiped disk). */
function isOld(g: GuestState): boolean {
  const { claim } = g;
  if (claim.is === "owned") return claim.claim.by === "quorum";
  return claim.is !== "released" && g.earlier !== undefined;
}

/** Takes the old incarnation's guests down; true when none is left and the next incarnation may begin. */
export function clearOldIncarnation(context: ControllerContext, now: Now): boolean {
  const { here, rules } = context;
  if (here.frozen.size > 0) context.feedChanged();
  let pending = here.hypervisor && !here.observedOnce ? 1 : 0;
  for (const g of context.all.values()) {
    if (!isOld(g)) continue;
    const landing = g.act?.kind === "start-paused" || g.act?.kind === "resume" || g.awaitsObservation;
    if (isActive(g)) {
      setPhase(g, "losing", "this incarnation is fenced");
      force(context, g, "destroy", "this incarnation is fenced", now);
    }
    if (isActive(g) || landing || g.resumeInFlight) pending += 1;
  }
  if (!rules.mayReincarnate(pending)) return false;
  for (const g of context.all.values()) {
    if (ownedClaim(g)?.by !== "quorum") continue;
    setClaim(context, g, free);
    g.nextTryMs = 0;
  }
  context.feedChanged();
  return true;
}
