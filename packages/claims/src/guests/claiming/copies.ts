import type { Now } from "../../base/time.ts";
import type { PromisedGuest } from "../../base/types.ts";
import { guestKey } from "../../formats/messages.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim } from "../state/claim.ts";
import type { GuestState } from "../state.ts";
import type { Copy } from "./survivor-order.ts";

/** Returns the copies that are advertised as running, plus this host's own. */
export function copiesOf(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): readonly Copy[] {
  const copies: Copy[] = [];
  for (const [host, advert] of context.gossip.store.guest(g.guest)) {
    if (host === context.self || advert.state !== "running" || !isFresh(context, host, now)) continue;
    const { classMatch, startedAtMs, epoch } = advert;
    copies.push({
      host,
      holdsClaim: advert.mode === "quorum" && advert.owner === host,
      classMatch,
      startedAtMs,
      epoch,
    });
  }
  const { classMatch } = promise;
  copies.push({
    host: context.self,
    holdsClaim: promise.mode === "quorum" && g.claim.is === "owned",
    classMatch,
    startedAtMs: g.observed?.startedAtMs ?? Number.POSITIVE_INFINITY,
    epoch: ownedClaim(g)?.epoch ?? g.known?.epoch ?? 0,
  });
  return copies;
}

/** A host's adverts are trusted if it was seen alive within three refresh intervals, or D_A if that is longer. */
export function isFresh(context: ControllerContext, host: string, now: Now): boolean {
  return isRecent(context, context.gossip.lastSeenMs(host), now);
}

/** How long a host must be silent before its copies count as gone. */
export function freshMs({ gossip, rules, membership }: ControllerContext): number {
  return Math.max(rules.grantMs(membership.config.profile), 3 * gossip.refreshMs);
}

function isRecent(context: ControllerContext, seenMs: number | undefined, now: Now): boolean {
  return seenMs !== undefined && now.bootMs - seenMs < freshMs(context);
}

/** While a host has a lease, the guests that it last advertised are still running, however old the advert is. */
function holdsLease(
  { gossip, startupBarrier, holder, membership }: ControllerContext,
  host: string,
  now: Now,
): boolean {
  const inc = gossip.store.hosts.get(host)?.inc ?? 0;
  return startupBarrier.isMember(host) && holder.late.fenceableFromMs(membership.voterIds, host, inc) > now.bootMs;
}

/**
 * Whether another host advertises the guest as running without a claim. Such a copy is being adopted and must not be
 * duplicated. A recent guest advert counts even without a recent host advert, because it may arrive first after a
 * partition heals.
 */
export function runsElsewhere(context: ControllerContext, g: GuestState, now: Now): boolean {
  for (const [host, advert] of context.gossip.store.guest(g.guest)) {
    if (host === context.self || advert.state !== "running" || advert.owner !== null) continue;
    const arrivedMs = context.gossip.arrivedMs(host, guestKey(g.guest));
    if (isFresh(context, host, now) || isRecent(context, arrivedMs, now) || holdsLease(context, host, now)) return true;
  }
  return false;
}

/** If another host advertises that it owns this guest and UUID, the local copy was started manually. */
export function isStrayCopy(context: ControllerContext, g: GuestState, now: Now): boolean {
  for (const [host, advert] of context.gossip.store.guest(g.guest))
    if (host !== context.self && advert.owner === host && advert.mode === "quorum" && isFresh(context, host, now))
      if (advert.uuid === g.observed?.uuid && advert.state !== "off") return true;
  return false;
}
