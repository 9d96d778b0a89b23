import type { ExtendedHost } from "../base/host.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import { decodeHostAdvert } from "../formats/host-adverts.ts";
import { isFresh } from "../guests/claiming/copies.ts";
import type { ControllerContext } from "../guests/context.ts";

/**
 * Returns the hosts whose unpinned guests depend on a standby, and would restart with a new configuration. A voter of
 * an earlier release does not say whose requests it extends, so a host that is otherwise silent counts too.
 */
export function standbysWithGuests(context: ControllerContext, extended: readonly ExtendedHost[], now: Now): HostId[] {
  const { self, all, pins, gossip } = context;
  const hasGuests = (host: HostId): boolean => {
    const advert = gossip.store.hosts.get(host);
    if (advert === undefined || advert.load > (decodeHostAdvert(advert).pins ?? 0)) return true;
    return [...all.values()].some(({ known }) => known?.owner === host && !pins.isElsewhere(known));
  };
  const lacksAgent = ({ host, isStandby }: ExtendedHost) => isStandby === true || !isFresh(context, host, now);
  return extended.flatMap((each) => (each.host !== self && lacksAgent(each) && hasGuests(each.host) ? each.host : []));
}
