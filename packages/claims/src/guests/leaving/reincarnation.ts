/**
 * Prepares a new incarnation after a fence or a reboot (protocol, step 9). Every guest of the old incarnation is
 * destroyed and confirmed gone *first*. Otherwise the new incarnation's leases would advance the dead-man's deadline
 * for a copy whose claim this host has lost. A pinned guest has not lost its claim, and stays.
 */

import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import { force } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { isFrozen } from "../running/frozen.ts";
import { needsNoLease } from "../running/pinning.ts";
import { allowProposal } from "../state/candidacy.ts";
import { free, ownedClaim } from "../state/claim.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, isActive } from "../state.ts";
import { noteLastRuns } from "./last-runs.ts";

/**
 * Whether the guest belongs to the old incarnation: it has a quorum claim, or is on this boot's dead-man list without a
 * record in the store (a wiped disk).
 */
function isOld(g: GuestState): boolean {
  const { claim } = g;
  if (claim.is === "owned") return claim.claim.by === "quorum";
  return claim.is !== "released" && g.earlierFeedEntry !== undefined;
}

/**
 * Whether a guest has ended under a pin, and the voters lack its last record. Its claim must then outlive a fence, because
 * the release of a leftover pin would name an older record.
 */
function awaitsLastRecord(g: GuestState): boolean {
  const isOff = !isActive(g) && g.action === undefined && !g.awaitsObservation && !g.resumeInFlight;
  return isOff && ownedClaim(g)?.pinState !== undefined && (g.recordAwaited !== undefined || g.isVersionPending);
}

/** Destroys the old incarnation's guests. Returns true once none is left and the next incarnation may begin. */
export function clearOldIncarnation(context: ControllerContext, isSameBoot: boolean, now: Now): boolean {
  const { here, rules } = context;
  const survives = (g: GuestState) =>
    isSameBoot &&
    !isFrozen(context, g) &&
    rules.pins.survivesFence(isActive(g) ? needsNoLease(context, g) : awaitsLastRecord(g));
  if (here.frozen.size > 0 || here.holdsWrites) context.feedChanged();
  let pending = here.hypervisor && !here.observedOnce ? 1 : 0;
  for (const g of context.all.values()) {
    if (!isOld(g) || survives(g)) continue;
    const mayStillStart = g.action?.kind === "start-paused" || g.action?.kind === "resume" || g.awaitsObservation;
    if (isActive(g)) {
      setPhase(g, "losing", "this incarnation is fenced");
      force(context, g, "destroy", "this incarnation is fenced", now);
    }
    if (isActive(g) || mayStillStart || g.resumeInFlight) pending += 1;
  }
  if (!rules.mayReincarnate(pending) || !rules.lateWrites.mayRejoin(here.holdsWrites)) return false;
  const ended: [GuestId, number][] = [];
  for (const g of context.all.values()) {
    const claim = ownedClaim(g);
    if (claim?.by !== "quorum") continue;
    if (survives(g)) {
      // The claim continues only if the register still has the pin, so its removal has to begin again.
      if (claim.pinState === "withdrawn")
        setClaim(context, g, {
          is: "owned",
          claim: { ...claim, run: { ...claim.run, pin: context.pins.own }, pinState: "requested" },
        });
      continue;
    }
    ended.push([g.guest, claim.epoch]);
    setClaim(context, g, free);
    allowProposal(g);
  }
  noteLastRuns(context, ended);
  context.feedChanged();
  return true;
}
