import { majority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import type { ControllerContext } from "../guests/context.ts";

/** Without a quorum no voter reports which hosts are late, so silence must do. */
const silentMs = 15_000;

/** Whether waiting for the host makes sense. No guarantee rests on the answer. */
export function isPresent({ self, gossip, holder, membership }: ControllerContext, host: HostId, now: Now): boolean {
  if (host === self) return true;
  const [advert, seenMs] = [gossip.store.hosts.get(host), gossip.lastSeenMs(host)];
  if (advert === undefined || seenMs === undefined || now.bootMs - seenMs > silentMs) return false;
  return holder.late.fenceableFromMs(membership.voterIds, host, advert.inc) > now.bootMs;
}

/** Unlike a lease, which may be a long one, this shows that a majority of the voters responds now. */
export function reachesQuorum({ holder, membership }: ControllerContext, now: Now): boolean {
  return holder.reachableVoters(now) >= majority(membership.config.voters.length);
}
