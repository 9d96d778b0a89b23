/**
 * Decides when to plan guests that no host has ever had. They are not an outage yet, so the plan briefly waits for
 * hosts that should get a share: members that have not come up (`placement/startup-barrier.ts`), and hosts that receive
 * the policy later than this one.
 */
import { hostMarks } from "../placement/host-marks.ts";
import type { Now } from "../time.ts";
import type { HostId } from "../types.ts";
import type { ControllerContext } from "./context.ts";

/**
 * After a host receives this policy, the next host is waited for this long, plus some time for each new guest that it
 * has to evaluate.
 */
const policyMs = 1_500;
const policyEachMs = 30;
const policyMaxMs = 30_000;

/** Whether the plan still waits for a host that may match this placement key. */
export function awaitsOthers(context: ControllerContext, placementKey: string, now: Now): boolean {
  const { gathering, here, rules } = context;
  const waitMs = Math.min(policyMaxMs, policyMs + policyEachMs * here.newlyWanted);
  const isSpreading = rules.awaitsPolicy(now.bootMs < here.policyHeardMs + waitMs);
  const named = gathering.namedBy(placementKey);
  return gathering.others.some(({ host }) => {
    if (named?.has(host) === false) return false;
    return (
      (gathering.awaits(host, now) && mayMatch(context, host, placementKey)) ||
      (isSpreading && lags(context, host, now))
    );
  });
}

/**
 * Whether a live host has a different policy, or is late with a renewal, as happens while it evaluates a large policy.
 */
function lags({ gossip, holder, membership, here }: ControllerContext, host: HostId, now: Now): boolean {
  const said = gossip.store.hosts.get(host);
  if (said === undefined || said.draining) return false;
  const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, said.inc);
  return goneMs > now.bootMs && (Number.isFinite(goneMs) || (hostMarks(said).policy ?? here.policy) !== here.policy);
}

/**
 * Whether another member may match the placement key. Its advert decides, once there is one. Until then, if other hosts
 * advertise their keys and none matches, the key is assumed to be specific to this host.
 */
function mayMatch({ gathering, gossip, self }: ControllerContext, host: HostId, placementKey: string): boolean {
  const said = gossip.store.hosts.get(host);
  if (said !== undefined) return said.hypervisor && !said.draining && said.matches.includes(placementKey);
  if (gathering.namedBy(placementKey) !== undefined) return true;
  const heard = [...gossip.store.hosts].flatMap(([other, advert]) =>
    other === self ? [] : [hostMarks(advert).matches],
  );
  return heard.some((matches) => matches.has(placementKey)) || heard.every(({ size }) => size === 0);
}
