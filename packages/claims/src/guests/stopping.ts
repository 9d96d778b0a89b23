/**
 * Release and hand-over (protocol, step 10), in this order and no other: the guest is stopped; its process is confirmed gone; the
 * claim is durably forgotten; only then the voters are told. Told first and forgotten later, a crash in between would
 * leave a host that believes it owns what another one runs.
 */

import { reservedMs } from "../claimant/on-prepare-reply.ts";
import type { Now } from "../time.ts";
import { beginAction, force, isFree, shutdownMsOf } from "./actions.ts";
import { free, ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import type { ControllerContext } from "./context.ts";
import { noteHandedOver, noteReleased } from "./drain-terms.ts";
import { effectivePromise, type GuestState, isActive, setPhase } from "./state.ts";
import { claimedVersion } from "./state-record.ts";

/** Why a guest goes, and to whom. */
export interface Leaving {
  readonly why: string;
  readonly next: string | undefined;
  /** It takes its memory along where it can. */
  readonly live?: true;
  /** See `ReleasedClaim.word`. */
  readonly word?: string;
}

/** A guest that did not hear that it shall shut down is asked again; a short time allows for six times. @default 10 s */
const askAgainMs = 10_000;

/** Stops an owned guest, then gives it up. */
export function stop(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): void {
  if (!context.here.observedOnce) return;
  const shutdownMs = shutdownMsOf(g);
  g.stoppingSinceMs ??= now.bootMs;
  setPhase(g, "stopping", leaving.why);
  if (isActive(g) && now.bootMs - g.stoppingSinceMs >= shutdownMs) {
    force(context, g, "destroy", `${leaving.why}; it did not shut down`, now);
    return;
  }
  if (!isFree(context, g, now)) return;
  if (!context.rules.confirmedGone(g.observed?.state ?? "off")) {
    context.wakeGuest(g, g.stoppingSinceMs + shutdownMs);
    const paused = g.observed?.state === "paused";
    paused ? force(context, g, "destroy", leaving.why, now) : shutdownOnce(context, g, leaving, now);
    return;
  }
  if (!context.here.switchingOff) releaseClaim(context, g, leaving, now);
}

function shutdownOnce(context: ControllerContext, g: GuestState, leaving: Leaving, now: Now): void {
  const asked = g.stoppingSinceMs !== undefined && g.actSinceMs >= g.stoppingSinceMs && g.actSinceMs > 0;
  g.runs.askedUntilMs = Number.POSITIVE_INFINITY;
  const againMs = Math.min(askAgainMs, shutdownMsOf(g) / 6);
  if (!asked || now.bootMs - g.actSinceMs >= againMs)
    beginAction(context, g, { kind: "shutdown", why: leaving.why }, now);
  context.wakeGuest(g, now.bootMs + againMs);
}

/** Forgets, then tells: the record and the first message leave in one batch, the record first. */
export function releaseClaim(
  context: ControllerContext,
  g: GuestState,
  { next, word }: Pick<Leaving, "next" | "word">,
  now: Now,
): void {
  const { outbox, rules } = context;
  const owned = ownedClaim(g);
  if (owned === undefined) return;
  const { inc, epoch, registered } = owned;
  const version = claimedVersion(g);
  const claim = {
    inc,
    epoch,
    ...(next === undefined ? {} : { next }),
    ...(word !== undefined && { word }),
    ...(version !== undefined && { version }),
    ...(registered !== undefined && { registered }),
  };
  if (rules.forgetsBeforeTelling()) setClaim(context, g, { is: "released", claim });
  else g.claim = { is: "released", claim };
  noteReleased(context, g.guest);
  if (next !== undefined) noteHandedOver(context, g.guest, now);
  g.release = undefined;
  g.claimRequested = false;
  g.avoidUntilMs = Math.max(g.avoidUntilMs, now.bootMs + reservedMs);
  g.stoppingSinceMs = undefined;
  context.claimant.abandon(g.guest);
  outbox.note({
    level: "info",
    code: "RELEASED",
    guest: g.guest,
    text: next === undefined ? `${g.guest} released` : `${g.guest} handed over to ${next}`,
  });
  proposeRelease(context, g, now);
}

/** Tells the voters; repeated until a majority knows, across restarts. In gossip mode there are only the peers to tell. */
export function proposeRelease(context: ControllerContext, g: GuestState, now: Now): void {
  if (g.claim.is !== "released") return;
  const released = g.claim.claim;
  setPhase(g, "releasing", "off and no longer managed here; notifying the voters");
  if (effectivePromise(g)?.mode === "gossip" && released.registered === undefined) {
    const known = { owner: null, inc: 0, epoch: released.epoch + 1, runId: "" };
    g.known = released.next === undefined ? known : { ...known, next: released.next };
    g.knownSinceMs = now.bootMs;
    setClaim(context, g, free);
    return;
  }
  if (g.nextTryMs > now.bootMs) {
    context.wakeGuest(g, g.nextTryMs);
    return;
  }
  const { registered, next, word, version } = released;
  const epoch = registered ?? released.epoch;
  context.claimant.propose(g.guest, { kind: "release", epoch, next, word, version });
}
