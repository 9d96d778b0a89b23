/**
 * Handles a promised guest that has a process here but is not owned: it is being adopted, was started manually, or
 * remains from a lost claim. A copy that is not being adopted is suspended immediately. It is destroyed only if the
 * register itself names another owner, or if policy wants it down anyway.
 */

import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { reservedMs } from "../../claimant/on-prepare-reply.ts";
import { force } from "../actions.ts";
import type { ControllerContext } from "../context.ts";
import { allowProposal, delayProposal } from "../state/candidacy.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, ownerOf, whyDown } from "../state.ts";
import { adopt } from "./adoption.ts";
import { mayAdopt, mayClaim } from "./candidates.ts";
import { runsElsewhere } from "./copies.ts";
import { awaitsReport } from "./first-claim.ts";

const retryMs = 5_000;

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
    setPhase(g, "stopping", `present without a claim, and ${whyDown(promise)}`, "UNCLAIMED_COPY");
    if (g.observed?.state !== "running") force(context, g, "destroy", whyDown(promise), now);
    return;
  }
  const conflict = context.claimant.conflictOf(g.guest);
  const code = conflict === undefined ? "UNCLAIMED_COPY" : "RESOURCE_TAKEN";
  setPhase(g, "suspended", `present without a claim; ${conflict ?? "claim in progress"}`, code);
  if (runsElsewhere(context, g, now) || !awaitsReport(context, g, promise, now)) claimOrRead(context, g, promise, now);
}

/** Claims the guest if this host may have it, and otherwise only reads its register. */
function claimOrRead(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (g.nextTryMs <= now.bootMs) {
    delayProposal(g, now.bootMs + retryMs);
    // If the host named in a release does not claim the guest in time, any host may, as for a guest that is off.
    const evenIfReserved = now.bootMs >= g.knownSinceMs + reservedMs;
    // If the register names this host, the guest can be handed on only after it is claimed here, even if its class no
    // longer holds.
    const isLeft = g.known?.owner === context.self && mayAdopt(context, now);
    if ((isLeft || mayClaim(context, g, promise, now)) && !runsElsewhere(context, g, now))
      context.claimant.propose(g.guest, { kind: "claim", evenIfReserved }, ownerOf(g));
    else if (context.holder.isLeased(now)) context.claimant.propose(g.guest, { kind: "refresh" });
    else allowProposal(g);
  }
  context.wakeGuest(g, g.nextTryMs === 0 ? now.bootMs + retryMs : g.nextTryMs);
}
