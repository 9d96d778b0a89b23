/**
 * A promised guest that runs (or is paused) here although this host does not own it: being adopted, started by hand, or left
 * over from a lost claim. A copy that is not being adopted is suspended at once; it is destroyed only when the registers
 * themselves name another owner, or when policy wants it down anyway.
 */
import { reservedMs } from "../claimant/on-prepare-reply.ts";
import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { force } from "./actions.ts";
import { adopt } from "./adoption.ts";
import { mayAdopt, mayClaim } from "./candidates.ts";
import type { ControllerContext } from "./context.ts";
import { runsElsewhere } from "./copies.ts";
import { type GuestState, ownerOf, setPhase, whyDown } from "./state.ts";

/** How often the registers are asked about a copy that no host owns and this one cannot. */
const askAgainMs = 5_000;

/** One look at such a copy: adopt, suspend, ask, or destroy. */
export function evaluateUnowned(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (g.claim.is === "adopting" && adopt(context, g, promise, g.claim, now)) return;
  if (g.observed?.state === "running") force(context, g, "suspend", "this host does not own it", now);
  if (g.claim.is === "lost") {
    const why = `its claim was transferred to ${g.claim.to}`;
    setPhase(g, "losing", why);
    if (g.observed?.state !== "running") force(context, g, "destroy", why, now);
    return;
  }
  if (promise.wanted === "down") {
    setPhase(g, "stopping", `present without a claim, and ${whyDown(promise)}`);
    if (g.observed?.state !== "running") force(context, g, "destroy", whyDown(promise), now);
    return;
  }
  setPhase(g, "suspended", "present without a claim; claim in progress");
  ask(context, g, promise, now);
}

/** Claims the copy where this host may have it, else only asks whose it is. */
function ask(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (g.nextTryMs <= now.bootMs) {
    g.nextTryMs = now.bootMs + askAgainMs;
    // Handed to a host that does not come for it: after a while every host may have it, as where it is off.
    const evenIfReserved = now.bootMs >= g.knownSinceMs + reservedMs;
    // Left to this host by the registers, it can be handed on only once it is claimed: also where its class holds elsewhere by now.
    const isLeft = g.known?.owner === context.self && mayAdopt(context, now);
    if ((isLeft || mayClaim(context, g, promise, now)) && !runsElsewhere(context, g, now))
      context.claimant.propose(g.guest, { kind: "claim", evenIfReserved }, ownerOf(g));
    else if (context.holder.isLeased(now)) context.claimant.propose(g.guest, { kind: "refresh" });
    else g.nextTryMs = 0;
  }
  context.wakeGuest(g, g.nextTryMs === 0 ? now.bootMs + askAgainMs : g.nextTryMs);
}
