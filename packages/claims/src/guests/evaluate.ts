import type { Now } from "../base/time.ts";
import type { PromisedGuest } from "../base/types.ts";
import { evaluateArrival } from "../move/arrival.ts";
import { setClaim } from "./claim-change.ts";
import { evaluateAbsent } from "./claiming/absent.ts";
import { beginAdoption } from "./claiming/adoption.ts";
import { isStrayCopy } from "./claiming/copies.ts";
import { evaluateGossipMode } from "./claiming/gossip-mode.ts";
import { releaseLeftoverPin } from "./claiming/pinned-elsewhere.ts";
import { suspendRenamedCopy } from "./claiming/renamed-copies.ts";
import { evaluateUnowned } from "./claiming/unowned.ts";
import type { ControllerContext } from "./context.ts";
import { exemptFromCordon } from "./leaving/drain-terms.ts";
import { noteLastRuns } from "./leaving/last-runs.ts";
import { evaluateSurrendered } from "./leaving/lost-store.ts";
import { proposeRelease } from "./leaving/stopping.ts";
import { evaluateOwned } from "./running/owned.ts";
import { noteStage } from "./running/start-order.ts";
import { free, ownedClaim } from "./state/claim.ts";
import { forgetKnownClaim, learnClaim } from "./state/known-claim.ts";
import { setPhase } from "./state/phase.ts";
import { retainPromise, takeIsNew } from "./state/policy.ts";
import { endVacancy } from "./state/vacancy.ts";
import { effectivePromise, type GuestState, isActive } from "./state.ts";

export function evaluate(context: ControllerContext, g: GuestState, now: Now): void {
  context.here.awaitedHosts.delete(g.guest);
  if (g.claim.is === "owned" || isActive(g) || g.promise === undefined) endVacancy(g);
  if (!evaluateArrival(context, g, now)) evaluateClaim(context, g, now);
  if (g.claim.is === "owned") noteStage(context, g, now);
}

function evaluateClaim(context: ControllerContext, g: GuestState, now: Now): void {
  if (context.here.surrendered.has(g.guest)) {
    evaluateSurrendered(context, g, now);
    return;
  }
  releaseLeftoverPin(context, g, now);
  const isStray =
    g.promise === undefined &&
    isActive(g) &&
    (g.claim.is === "lost" || context.rules.stopsStray(isStrayCopy(context, g, now)));
  if (effectivePromise(g) === undefined && context.here.policySeen && context.here.observedOnce)
    retainPromise(g, substitutePromise(g, isStray));
  const promise = effectivePromise(g);
  if (promise === undefined) {
    setUnpromised(g, "not promised");
    suspendRenamedCopy(context, g, now);
    proposeRelease(context, g, now);
    return;
  }
  adoptIfNew(context, g, now);
  // A pin is removed before a change to gossip mode, in which nothing would remove it.
  if (promise.mode === "gossip" && ownedClaim(g)?.pinState !== undefined) {
    evaluateOwned(context, g, { ...promise, mode: "quorum", onIsolated: { kind: "pause" } }, now);
    return;
  }
  // Whether a copy from gossip mode is to be adopted depends on the first observation.
  if (!context.here.observedOnce && promise.mode === "quorum" && ownedClaim(g)?.by === "gossip") return;
  changeMode(context, g, promise, now);
  if (promise.mode === "gossip" && g.promise !== undefined) {
    evaluateGossipMode(context, g, promise, now);
    return;
  }
  if (g.claim.is === "owned") {
    evaluateOwned(context, g, promise, now);
    return;
  }
  if (g.promise === undefined && g.claim.is !== "released" && !isStray) {
    setUnpromised(g, "no longer promised");
    return;
  }
  if (isActive(g)) evaluateUnowned(context, g, promise, now);
  if (g.claim.is === "released") {
    proposeRelease(context, g, now);
    return;
  }
  if (!isActive(g)) evaluateAbsent(context, g, promise, now);
}

/** An agent that ends during an incoming migration leaves a paused copy, which may be outdated. */
function setUnpromised(g: GuestState, text: string): void {
  const isLeftOver = g.observed?.state === "paused" && g.earlierFeedEntry !== undefined;
  if (isLeftOver)
    setPhase(g, "idle", `${text}; it is paused here without a claim, so Berth will not resume it`, "UNCLAIMED_COPY");
  else setPhase(g, "idle", text);
}

/** Checked once, when both policy and observation are known. */
function adoptIfNew(context: ControllerContext, g: GuestState, now: Now): void {
  if (!context.here.observedOnce || !takeIsNew(g)) return;
  // A release begins only once the process is gone, so a copy that runs meanwhile is another one, such as a restore.
  const ours = g.claim.is === "owned" || g.earlierFeedEntry !== undefined;
  if (!ours && g.observed?.state === "running") beginAdoption(context, g, false, now);
}

/**
 * Handles a policy change between quorum and gossip mode. A claim from gossip mode is not valid at the voters, so the
 * copy is adopted, and meanwhile stops with the lease because another host may claim the guest first. On a change to
 * gossip mode the guest simply continues.
 */
function changeMode(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  const owned = ownedClaim(g);
  if (owned === undefined || owned.by === promise.mode) return;
  if (promise.mode === "gossip") {
    setClaim(context, g, { is: "owned", claim: { ...owned, by: "gossip", registered: owned.epoch } });
    return;
  }
  const { registered, ...rest } = owned;
  // The register still names this host: replacing the claim needs a fence, which would have ended this incarnation.
  if (registered === owned.epoch && owned.inc === context.holder.identity.inc) {
    setClaim(context, g, { is: "owned", claim: { ...rest, by: "quorum" } });
    if (g.known?.owner !== context.self) learnClaim(g, { ...rest, owner: context.self }, now);
    return;
  }
  forgetKnownClaim(g);
  setClaim(context, g, free);
  exemptFromCordon(context, g.guest);
  noteLastRuns(context, [[g.guest, owned.epoch]]);
  if (isActive(g)) beginAdoption(context, g, true, now);
}

/**
 * Builds a substitute promise for an owned guest that was removed from policy before the agent restarted. If it runs,
 * it is kept: suspended without a lease, as the dead-man would do anyway, and resumed with the next lease. If it is
 * off, it is released, because other hosts may promise it. A stray copy of another host's guest also gets one, so that
 * it is stopped like a promised guest.
 */
function substitutePromise(g: GuestState, isStray: boolean): PromisedGuest | undefined {
  const owned = ownedClaim(g);
  if (owned === undefined && !isStray) return undefined;
  return {
    guest: g.guest,
    uuid: g.observed?.uuid ?? g.earlierFeedEntry?.uuid ?? "",
    mode: owned?.by ?? "quorum",
    onIsolated: g.earlierFeedEntry?.onIsolated ?? { kind: "pause" },
    wanted: "running",
    keep: "longest_running",
    placementKey: "",
    classMatch: true,
    eligible: true,
    memoryKib: 0,
  };
}
