/** Handles HOLD (protocol, step 15): merges the orders, and sets the long lease if this voter knows the incarnation. */

import { after, type Now } from "../base/time.ts";
import type { Configuration, HostId } from "../base/types.ts";
import { type Hold, holdMaxMs } from "../formats/hold-messages.ts";
import type { Renew } from "../formats/messages.ts";
import { ordersText } from "../hold/hold-orders.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { extendLease } from "./lease-view.ts";

export function onHold(
  { state, rules }: VoterDependencies,
  { profile }: Configuration,
  from: HostId,
  hold: Hold,
  now: Now,
): boolean {
  const { holds, long, hosts, syncedOrders } = state;
  holds.merge(hold.orders, now);
  if (ordersText(hold.orders) === ordersText(holds.list(now)) && holds.stops.isKnownFrom(hold.stops))
    syncedOrders.set(from, `${hold.life}/${holds.version}`);
  const known = hosts.get(from);
  const isCurrent =
    known?.inc === hold.inc && !rules.refusesRenewal(known, hold.inc) && !rules.isClone(known, hold.inc, hold.nonce);
  if (!isCurrent || hold.leaseMs > holdMaxMs) return hold.leaseMs === 0;
  const hadLongLease = long.remainingMs(from, now) > 0;
  if (!long.set(from, hold, profile, now)) return false;
  // A host that shortens its long lease keeps T_fence of it, so the voter must keep D_A.
  if (hadLongLease) extendLease(state, from, hold.inc, after(now, rules.grantMs(profile)));
  return true;
}

/**
 * A host that has rebooted gets no lease here until its former one has expired. A voter in quarantine admits no new
 * incarnation at all, so any host that has no lease here yet may get none until the quarantine ends.
 */
export function withholdsLeases({ state, rules }: VoterDependencies, { profile }: Configuration, now: Now): boolean {
  const isWaiting = ([host, inc]: [HostId, number]) =>
    inc > (state.hosts.get(host)?.inc ?? 0) &&
    now.bootMs < (state.lastRenewalAt.get(host)?.bootMs ?? Number.NEGATIVE_INFINITY) + profile.fenceMs;
  if (rules.shutdown.reportsWaitingHost([...state.waiting].some(isWaiting))) return true;
  if (rules.voterPassed(state.quarantineUntil, now)) return false;
  return [...state.hosts.keys()].some((host) => !state.leases.has(host));
}

/** Whether a renewing host may lack the current orders, because it was away or they were issued elsewhere. */
export function lacksOrders(
  { state: { holds, syncedOrders } }: VoterDependencies,
  from: HostId,
  { life }: Renew,
): boolean {
  return !holds.isEmpty && syncedOrders.get(from) !== `${life}/${holds.version}`;
}
