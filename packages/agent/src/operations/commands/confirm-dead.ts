import type { HostId } from "@berth/claims";
import { decodeHostAdvert } from "@berth/claims";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { guestsClaimedBy } from "../guest-checks.ts";
import { requireQuorum, requireUnreachable } from "../host-checks.ts";
import { name, operation, text } from "../operation.ts";

export const confirmDead = operation({
  schema: z.strictObject({ kind: z.literal("confirm-dead"), host: name, operator: text }),
  response: ["guests", "previous_boot"],
  describe: ({ host }) => `confirm-dead ${host}`,
  validate({ kind, host, operator }, context) {
    const { snapshot, strict } = context;
    const upToInc = predecessorOf(host, snapshot) ?? previousBootOf(host, snapshot);
    const previous_boot = upToInc !== undefined;
    // Removing a host does not end its pinned or unguarded claims, so it need not be a member any more.
    const isAwaited = snapshot.claims.guests.some(
      ({ pinnedTo, mayRunOn }) => pinnedTo === host || (mayRunOn?.host === host && mayRunOn.reason === "unguarded"),
    );
    if (!previous_boot) requireUnreachable(host, { ...context, strict: strict && !isAwaited });
    if (strict) requireQuorum(snapshot);
    const waiting = snapshot.claims.guests.filter(({ awaitedHost }) => awaitedHost === host && !previous_boot);
    const guests = [...guestsClaimedBy(host, snapshot), ...waiting].map(({ guest }) => guest);
    return { steps: [{ kind, host, operator, ...(previous_boot && { upToInc }) }], guests, previous_boot };
  },
});

/** Returns the newest incarnation in which another machine with this host's name has pinned a guest. */
function predecessorOf(host: HostId, { self, claims }: AgentSnapshot): number | undefined {
  const inc = Math.max(0, ...claims.guests.map((view) => (view.isPinnedToPredecessor && view.claim?.inc) || 0));
  return host === self && inc > 0 && inc < claims.inc ? inc : undefined;
}

/**
 * Returns the incarnation of the host's previous boot, if only that needs fencing. The host crashed during a hold,
 * which may have ended since; it is back without a lease, and its current incarnation owns nothing. That incarnation is
 * not fenced, because it may have got a lease and guests since its last advert.
 */
function previousBootOf(host: HostId, snapshot: AgentSnapshot): number | undefined {
  const { claims } = snapshot;
  const status = reachabilityByHost(snapshot).get(host);
  if (claims.holds === undefined || !status?.isReachable || status.member?.hypervisor === false) return undefined;
  const present = status.self ? { inc: claims.inc, leased: claims.leaseRemainingMs > 0 } : status.advert;
  if (present?.leased !== false || present.inc <= 1) return undefined;
  // A pinned guest keeps running under the claim of an earlier incarnation.
  if (status.advert !== undefined && (decodeHostAdvert(status.advert).pins ?? 0) > 0) return undefined;
  const claimed = guestsClaimedBy(host, snapshot);
  return claimed.every(({ claim }) => claim !== undefined && claim.claim.inc < present.inc)
    ? present.inc - 1
    : undefined;
}
