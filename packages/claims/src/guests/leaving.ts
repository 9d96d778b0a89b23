/** Why an owned guest should leave this host, and how it goes: live where it can, else shut down and started anew. */

import { isHeld } from "../hold/held-guests.ts";
import { depart, goesLive, refuseMove, watchMove } from "../move/departure.ts";
import type { Now } from "../time.ts";
import type { HostId, PromisedGuest } from "../words.ts";
import { heirOf } from "./heirs.ts";
import type { GuestParts } from "./parts.ts";
import { obstacleOn } from "./readiness.ts";
import { crashWord } from "./runs.ts";
import { type GuestState, isActive } from "./state.ts";
import { type Leaving, stop } from "./stopping.ts";

/** After this many failed starts another host is given the chance. */
const startFailuresMax = 3;
/** How long a host that could not start a guest stays away from it. */
const avoidMs = 60_000;
/** How often a guest that has to leave looks for a host that is ready. */
const strandedLookMs = 1_000;

/** Does what is due for a guest that leaves. False when it stays, at least for now. */
export function leave(parts: GuestParts, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  reviewRelease(parts, g, now);
  const leaving = reasonToLeave(parts, g, promise, now);
  if (watchMove(parts, g, leaving?.live === true, now)) return true;
  if (leaving === undefined) {
    g.stoppingSinceMs = undefined;
    g.departure = undefined;
    if (g.heir?.host !== undefined) g.heir = undefined;
    return false;
  }
  if (leaving.next === undefined && awaitsHeir(parts, g, leaving, now)) return false;
  if (leaving.next !== undefined && goesLive(g, leaving)) return depart(parts, g, leaving.next, leaving.why, now);
  const wish = leaving.live === true ? g.departure?.wish : undefined;
  if (wish !== undefined && (leaving.next === undefined || (!wish.boots && isActive(g)))) {
    refuseMove(parts, g, leaving.next === undefined ? "no other host can take it" : "it cannot move live");
    return false;
  }
  const stranded = leaving.live === true ? whyStranded(parts, g, leaving.next) : undefined;
  if (stranded === undefined) {
    stop(parts, g, leaving, now);
    return true;
  }
  if (wish !== undefined) refuseMove(parts, g, stranded);
  parts.wakeGuest(g, now.bootMs + strandedLookMs);
  return false;
}

/** Why a guest that runs would stay off if it were stopped for `next`. Without `next`: the obstacle that left it no host. */
function whyStranded(parts: GuestParts, g: GuestState, next: HostId | undefined): string | undefined {
  if (!isActive(g) || g.stoppingSinceMs !== undefined) return undefined;
  for (const host of next === undefined ? parts.here.obstacles.keys() : [next]) {
    const why = host === parts.self ? undefined : obstacleOn(parts, host, g.guest)?.why;
    if (!parts.rules.stopsDespite(why)) return `${host} cannot start it: ${why}`;
  }
  return undefined;
}

/** An operator's release that would leave the guest off is dropped, unless the operator has accepted that. */
function reviewRelease(parts: GuestParts, g: GuestState, now: Now): void {
  const { release } = g;
  if (release === undefined || release.why !== undefined || parts.here.obstacles.size === 0) return;
  const stranded = whyStranded(parts, g, release.to ?? nextHost(parts, g, now));
  if (stranded === undefined) return;
  if (release.mayStrand === true) {
    g.release = { ...release, to: undefined };
    return;
  }
  g.release = undefined;
  const text = `${g.guest} stays here: ${stranded}`;
  parts.outbox.note({ level: "warning", code: "MOVE_FAILED", guest: g.guest, text });
}

function nextHost(parts: GuestParts, g: GuestState, now: Now): HostId | undefined {
  return g.act?.kind === "move" ? g.act.to : heirOf(parts, g, now);
}

/** A drain stops no guest because the only other hosts are held, or have just missed a renewal. */
function awaitsHeir(parts: GuestParts, g: GuestState, { live }: Leaving, now: Now): boolean {
  if (live !== true || g.departure?.wish !== undefined || g.stoppingSinceMs !== undefined || !isActive(g)) return false;
  const { self, gossip, holds, holder, membership } = parts;
  parts.wakeGuest(g, now.bootMs + 500);
  return [...gossip.store.hosts].some(([host, { inc, matches }]) => {
    const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, inc);
    const isAway = goneMs > now.bootMs && (Number.isFinite(goneMs) || holds.holdsHost(host));
    return host !== self && isAway && matches.includes(g.promise?.placementKey ?? "");
  });
}

/** Why the guest should go, with the host it should go to; undefined when it stays. */
function reasonToLeave(parts: GuestParts, g: GuestState, promise: PromisedGuest, now: Now): Leaving | undefined {
  const heir = () => nextHost(parts, g, now);
  if (parts.here.switchingOff) return { why: "this host is being switched off", next: undefined };
  if (isHeld(parts, g)) return undefined;
  if (promise.wanted === "down") return { why: "policy wants it down", next: undefined };
  if (g.release !== undefined) return { why: "its release was asked for", ...g.release, next: g.release.to ?? heir() };
  if (g.promise === undefined)
    return isActive(g) ? undefined : { why: "policy no longer promises it and it is off", next: undefined };
  if (promise.guarded === true && !isActive(g))
    return { why: "policy no longer promises it here and it is off", next: undefined };
  if (parts.holds.holdsHost(parts.self)) return undefined;
  const wish = g.departure?.wish;
  if (wish !== undefined) return { why: "its move was asked for", next: wish.to ?? heir(), live: true };
  if (parts.here.draining) return { why: "this host is being drained", next: heir(), live: true };
  return betterElsewhere(parts, g, promise, heir, now);
}

/** Reasons that count only where another host can have it: better on the wrong host than on none. */
function betterElsewhere(
  { rules }: GuestParts,
  g: GuestState,
  promise: PromisedGuest,
  heir: () => Leaving["next"],
  now: Now,
): Leaving | undefined {
  const { short, hasTriedElsewhere, isByHand } = g.runs;
  const crashes = !isByHand && rules.triesAnotherHost(short, hasTriedElsewhere);
  const failed = (crashes || g.startFailures >= startFailuresMax) && !isActive(g);
  // Whether another host could have it costs a plan: not for a guest that is well where it is.
  if (!failed && (promise.eligible || promise.guarded === true)) return undefined;
  const next = heir();
  if (next === undefined) return undefined;
  if (!failed) return { why: "its class no longer holds here", next, live: true };
  // Given up for a while, and handed over whatever later looks at it say.
  g.avoidUntilMs = now.bootMs + avoidMs;
  g.startFailures = 0;
  g.runs.hasTriedElsewhere ||= crashes;
  const reason = crashes ? { why: "it does not stay up here", word: crashWord } : { why: "it cannot be started here" };
  g.release = { to: next, ...reason };
  return { ...reason, next };
}
