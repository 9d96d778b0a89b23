/** HOLD (protocol, step 15): take the orders, and set the long lease of the incarnation that this voter knows. */
import { type Hold, holdMaxMs } from "../hold/hold-messages.ts";
import { ordersText } from "../hold/hold-orders.ts";
import type { Renew } from "../messages.ts";
import { after, type Now } from "../time.ts";
import type { Configuration, HostId } from "../types.ts";
import { extendLease } from "./lease-view.ts";
import type { VoterDependencies } from "./parts.ts";

/** Whether it is granted. */
export function onHold(
  { state, rules }: VoterDependencies,
  { profile }: Configuration,
  from: HostId,
  hold: Hold,
  now: Now,
): boolean {
  const { holds, long, hosts, told } = state;
  holds.merge(hold.orders, now);
  if (ordersText(hold.orders) === ordersText(holds.list(now)) && holds.stops.isKnownFrom(hold.stops))
    told.set(from, `${hold.life}/${holds.version}`);
  const known = hosts.get(from);
  const isPresent =
    known?.inc === hold.inc && !rules.refusesRenewal(known, hold.inc) && !rules.isClone(known, hold.inc, hold.nonce);
  if (!isPresent || hold.leaseMs > holdMaxMs) return hold.leaseMs === 0;
  const hadOne = long.remainingMs(from, now) > 0;
  if (!long.set(from, hold, profile, now)) return false;
  // A host that cuts its lease keeps T_fence of it.
  if (hadOne) extendLease(state, from, hold.inc, after(now, rules.grantMs(profile)));
  return true;
}

/** Whether a host that renews has yet to hear of the orders: it was away, or they were given elsewhere. */
export function lacksOrders({ state: { holds, told } }: VoterDependencies, from: HostId, { life }: Renew): boolean {
  return !holds.isEmpty && told.get(from) !== `${life}/${holds.version}`;
}
