/**
 * Release and handover (protocol, step 10), strictly in this order: the guest is stopped, its process is confirmed
 * gone, the claim is deleted from disk, and only then is the release sent to the voters. If the release came first, a
 * crash in between would leave this host believing that it owns a guest that another host runs.
 */

import { powerOffMs, usualShutdownMs } from "../../base/shutdown-time.ts";
import type { Now } from "../../base/time.ts";
import { reservedMs } from "../../claimant/on-prepare-reply.ts";
import { emptyRegister } from "../../formats/registers.ts";
import type { Run } from "../../formats/run-id.ts";
import { beginAction, canBeginAction, force, shutdownMsOf } from "../actions.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { claimedVersion } from "../running/state-record.ts";
import { avoidAfterRelease } from "../state/candidacy.ts";
import { free, ownedClaim, replaceClaim } from "../state/claim.ts";
import { completeRelease, ensureStopping } from "../state/departure.ts";
import { learnClaim } from "../state/known-claim.ts";
import { setPhase } from "../state/phase.ts";
import { expectShutdown } from "../state/runs.ts";
import { effectivePromise, type GuestState, isActive } from "../state.ts";
import { exemptFromCordon, noteHandedOver } from "./drain-terms.ts";
import { noteLastRuns } from "./last-runs.ts";

export interface Leaving {
  readonly why: string;
  readonly next: string | undefined;
  readonly live?: true;
  /** See `ReleasedClaim.handover`. */
  readonly handover?: Run;
  readonly keepsClaim?: boolean;
  /** When (boot time) the guest is destroyed, even if its shutdown time is not over. */
  readonly byMs?: number;
}

/** An ignored shutdown request is repeated this often, or faster so that six fit into a short shutdown time. */
const shutdownRetryMs = 10_000;

export function stop(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): void {
  if (!context.here.observedOnce) return;
  const destroyMs = destroyMsOf(context, g, ensureStopping(g, now));
  setPhase(g, "stopping", leaving.why);
  if (isActive(g) && now.bootMs >= Math.min(destroyMs, leaving.byMs ?? Number.POSITIVE_INFINITY)) {
    force(context, g, "destroy", `${leaving.why}; it did not shut down`, now);
    return;
  }
  if (!canBeginAction(context, g, now)) return;
  if (!context.rules.confirmedGone(g.observed?.state ?? "off")) {
    context.wakeGuest(g, destroyMs);
    const paused = g.observed?.state === "paused";
    paused ? force(context, g, "destroy", leaving.why, now) : shutdownOnce(context, g, leaving, now);
    return;
  }
  if (context.rules.awaitsLastRecord(g.recordAwaited !== undefined))
    setPhase(g, "stopping", `${leaving.why}; ${g.recordAwaited}`);
  else if (leaving.keepsClaim !== true) releaseClaim(context, g, leaving, now);
}

/** Returns when (boot time) a guest is destroyed that has been shutting down since `sinceMs`. */
export function destroyMsOf({ here, rules }: ControllerContext, g: GuestState, sinceMs: number): number {
  const configuredMs = effectivePromise(g)?.shutdownMs;
  if (!rules.shutdown.awaitsWrites(configuredMs === undefined)) return sinceMs + shutdownMsOf(g);
  // A host that powers off may be running on a battery.
  const limitMs = here.shutdown && Math.max(sinceMs, here.shutdown.sinceMs) + usualShutdownMs;
  return Math.min(powerOffMs(sinceMs, g.seenWrites), limitMs ?? Number.POSITIVE_INFINITY);
}

function shutdownOnce(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): void {
  const isRecent = g.stoppingSinceMs !== undefined && g.actionSinceMs >= g.stoppingSinceMs && g.actionSinceMs > 0;
  const asked = isRecent && g.runs.askedUntilMs === Number.POSITIVE_INFINITY;
  expectShutdown(g.runs, Number.POSITIVE_INFINITY);
  const againMs = Math.min(shutdownRetryMs, shutdownMsOf(g) / 6);
  if (!asked || now.bootMs - g.actionSinceMs >= againMs)
    beginAction(context, g, { kind: "shutdown", why: leaving.why }, now);
  context.wakeGuest(g, now.bootMs + againMs);
}

/** Deletes the claim, then proposes the release. Both are in one batch, which persists before it sends. */
export function releaseClaim(
  context: ControllerContext,
  g: GuestState,
  { next, handover }: Pick<Leaving, "next" | "handover">,
  now: Now,
): void {
  const { outbox, rules } = context;
  const owned = ownedClaim(g);
  if (owned === undefined) return;
  const { inc, epoch, registered, stoppedItself } = owned;
  const version = claimedVersion(g);
  const claim = {
    inc,
    epoch,
    ...(next === undefined ? {} : { next }),
    ...(handover !== undefined && { handover }),
    ...(version !== undefined && { version }),
    ...(registered !== undefined && { registered }),
    ...(stoppedItself && { stoppedItself }),
  };
  if (rules.forgetsBeforeTelling()) setClaim(context, g, { is: "released", claim });
  else replaceClaim(g, { is: "released", claim });
  exemptFromCordon(context, g.guest);
  noteLastRuns(context, [[g.guest, epoch]]);
  if (next !== undefined) noteHandedOver(context, g.guest, now);
  completeRelease(g);
  if (g.promise?.wanted !== "down") avoidAfterRelease(g, now.bootMs + reservedMs);
  context.claimant.abandon(g.guest);
  outbox.log({
    level: "info",
    code: "RELEASED",
    guest: g.guest,
    text: next === undefined ? `${g.guest} released` : `${g.guest} handed over to ${next}`,
  });
  proposeRelease(context, g, now);
}

/** Repeats, also across restarts, until a majority has the release. A gossip-mode claim is released by advert only. */
export function proposeRelease(context: ControllerContext, g: GuestState, now: Now): void {
  if (g.claim.is !== "released") return;
  const released = g.claim.claim;
  setPhase(g, "releasing", "off and no longer managed here; notifying the voters");
  if (effectivePromise(g)?.mode === "gossip" && released.registered === undefined) {
    const known = { ...emptyRegister, epoch: released.epoch + 1 };
    learnClaim(g, released.next === undefined ? known : { ...known, next: released.next }, now);
    setClaim(context, g, free);
    return;
  }
  if (g.nextTryMs > now.bootMs) {
    context.wakeGuest(g, g.nextTryMs);
    return;
  }
  const { registered, next, handover, version, stoppedItself } = released;
  const epoch = registered ?? released.epoch;
  context.claimant.propose(g.guest, { kind: "release", epoch, next, handover, version, stoppedItself });
}
