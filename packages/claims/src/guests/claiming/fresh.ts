/**
 * Decides when to plan guests that no host has ever had. They are not an outage yet, so the plan briefly waits for
 * hosts that should get a share: members that have not come up (`gossip/startup-barrier.ts`), and hosts that receive
 * the policy later than this one.
 */

import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import { decodeHostAdvert } from "../../formats/host-adverts.ts";
import type { ControllerContext } from "../context.ts";

/**
 * After a host receives this policy, the next host is waited for this long, plus some time for each new guest that it
 * has to evaluate.
 */
const policyMs = 1_500;
const policyEachMs = 30;
const policyMaxMs = 30_000;

/** Whether the plan still waits for a host that may match this placement key. */
export function awaitsOthers(context: ControllerContext, placementKey: string, now: Now): boolean {
  const { startupBarrier, here, rules } = context;
  const waitMs = Math.min(policyMaxMs, policyMs + policyEachMs * here.newlyWanted);
  const isSpreading = rules.awaitsPolicy(now.bootMs < here.policyReceivedMs + waitMs);
  const named = startupBarrier.namedBy(placementKey);
  return startupBarrier.others.some(({ host }) => {
    if (named?.has(host) === false) return false;
    return (
      (startupBarrier.awaits(host, now) && mayMatch(context, host, placementKey)) ||
      (isSpreading && lags(context, host, now))
    );
  });
}

/** A live host lags if it has a different policy, or is late with a renewal, as while it evaluates a large policy. */
function lags({ gossip, holder, membership, here }: ControllerContext, host: HostId, now: Now): boolean {
  const hostAdvert = gossip.store.hosts.get(host);
  if (hostAdvert === undefined || hostAdvert.draining) return false;
  const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, hostAdvert.inc);
  return (
    goneMs > now.bootMs &&
    (Number.isFinite(goneMs) || (decodeHostAdvert(hostAdvert).policy ?? here.policy) !== here.policy)
  );
}

/**
 * Whether another member may match the placement key. Its advert decides, once there is one. Until then, if other hosts
 * advertise their keys and none matches, the key is assumed to be specific to this host.
 */
function mayMatch({ startupBarrier, gossip, self }: ControllerContext, host: HostId, placementKey: string): boolean {
  const hostAdvert = gossip.store.hosts.get(host);
  if (hostAdvert !== undefined)
    return hostAdvert.hypervisor && !hostAdvert.draining && hostAdvert.matches.includes(placementKey);
  if (startupBarrier.namedBy(placementKey) !== undefined) return true;
  const advertisedKeys = [...gossip.store.hosts].flatMap(([other, advert]) =>
    other === self ? [] : [decodeHostAdvert(advert).matches],
  );
  return advertisedKeys.some((matches) => matches.has(placementKey)) || advertisedKeys.every(({ size }) => size === 0);
}
