import { majority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import type { ControllerContext } from "../guests/context.ts";

/** A host counts as absent after this much silence, because without a quorum no voter reports it as late. */
const silentMs = 15_000;

/** Whether the host appears to be up, so that it is worth waiting for. No guarantee rests on the answer. */
export function isPresent({ self, gossip, holder, membership }: ControllerContext, host: HostId, now: Now): boolean {
  if (host === self) return true;
  const [advert, seenMs] = [gossip.store.hosts.get(host), gossip.lastSeenMs(host)];
  if (advert === undefined || seenMs === undefined || now.bootMs - seenMs > silentMs) return false;
  return holder.late.fenceableFromMs(membership.voterIds, host, advert.inc) > now.bootMs;
}

/** Whether a majority of the voters responds now. A lease does not show that, because it may be a long one. */
export function reachesQuorum({ holder, membership }: ControllerContext, now: Now): boolean {
  return holder.reachableVoters(now) >= majority(membership.config.voters.length);
}
