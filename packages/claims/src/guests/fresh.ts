/**
 * When guests that no host has had are planned. They are not missed yet, so the plan waits a moment for the hosts that should have a part of them:
 * members that have yet to turn up (`placement/startup-barrier.ts`), and those whose policy merely comes later than this host's.
 */
import { hostMarks } from "../placement/host-marks.ts";
import type { Now } from "../time.ts";
import type { HostId } from "../types.ts";
import type { ControllerContext } from "./context.ts";

/** After the last host that got this policy the next one is waited for this long, and longer for each new guest, which it has to read. */
const policyMs = 1_500;
const policyEachMs = 30;
const policyMaxMs = 30_000;

/** Whether a host is still waited for that may have guests of this class. */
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

/** It lives, and has another policy or is late with a renewal, as one is that is busy reading. */
function lags({ gossip, holder, membership, here }: ControllerContext, host: HostId, now: Now): boolean {
  const said = gossip.store.hosts.get(host);
  if (said === undefined || said.draining) return false;
  const goneMs = holder.late.fenceableFromMs(membership.voterIds, host, said.inc);
  return goneMs > now.bootMs && (Number.isFinite(goneMs) || (hostMarks(said).policy ?? here.policy) !== here.policy);
}

/**
 * Whether another member may have the guest, as far as can be known. It says so itself once it is heard. Before, where those that were heard say what they
 * match, and none of them matches this, the class is taken for this host's own.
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
