/** The copies of a guest that are heard of, and how fresh that knowledge is. */
import type { Now } from "../time.ts";
import type { PromisedGuest } from "../types.ts";
import { ownedClaim } from "./claim.ts";
import type { ControllerContext } from "./context.ts";
import type { GuestState } from "./state.ts";
import { guestKey } from "./state.ts";
import type { Copy } from "./survivor-order.ts";

/** Copies that are heard to run, this host's own included. */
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

/** Heard recently enough to be believed: three refreshes, and never less than D_A. */
export function isFresh(context: ControllerContext, host: string, now: Now): boolean {
  return isRecent(context, context.gossip.heardMs(host), now);
}

/** How long a host must be silent before its copies count as gone. */
export function freshMs({ gossip, rules, membership }: ControllerContext): number {
  return Math.max(rules.grantMs(membership.config.profile), 3 * gossip.refreshMs);
}

function isRecent(context: ControllerContext, heardMs: number | undefined, now: Now): boolean {
  return heardMs !== undefined && now.bootMs - heardMs < freshMs(context);
}

/** The voters do not call it late: what it last said to run runs still, however long ago it was heard. */
function holdsLease({ gossip, gathering, holder, membership }: ControllerContext, host: string, now: Now): boolean {
  const inc = gossip.store.hosts.get(host)?.inc ?? 0;
  return gathering.isMember(host) && holder.late.fenceableFromMs(membership.voterIds, host, inc) > now.bootMs;
}

/**
 * Another host is heard to run it without a claim: a copy that is being adopted, which must not be duplicated. What has just come counts
 * too, also where its host has not spoken of itself since: after a heal this may be the first word.
 */
export function runsElsewhere(context: ControllerContext, g: GuestState, now: Now): boolean {
  for (const [host, advert] of context.gossip.store.guest(g.guest)) {
    if (host === context.self || advert.state !== "running" || advert.owner !== null) continue;
    const saidMs = context.gossip.arrivedMs(host, guestKey(g.guest));
    if (isFresh(context, host, now) || isRecent(context, saidMs, now) || holdsLease(context, host, now)) return true;
  }
  return false;
}

/** Another host says that it owns this very guest, which runs here too: started by hand, whatever this host's policy says of it. */
export function isAnothers(context: ControllerContext, g: GuestState, now: Now): boolean {
  for (const [host, advert] of context.gossip.store.guest(g.guest))
    if (host !== context.self && advert.owner === host && advert.mode === "quorum" && isFresh(context, host, now))
      if (advert.uuid === g.observed?.uuid && advert.state !== "off") return true;
  return false;
}
