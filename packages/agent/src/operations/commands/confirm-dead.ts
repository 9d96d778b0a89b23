import type { HostId } from "@berth/claims";
import * as z from "zod";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import { guestsClaimedBy } from "../guest-checks.ts";
import { requireQuorum, requireUnreachable } from "../host-checks.ts";
import { name, operation, text } from "../operation.ts";

export const confirmDead = operation({
  schema: z.strictObject({ kind: z.literal("confirm-dead"), host: name, operator: text }),
  describe: ({ host }) => `confirm-dead ${host}`,
  validate({ kind, host, operator }, context) {
    const { snapshot, strict } = context;
    const previous_boot = awaitsPreviousBoot(host, snapshot);
    if (!previous_boot) requireUnreachable(host, context);
    if (strict) requireQuorum(snapshot);
    const guests = guestsClaimedBy(host, snapshot).map(({ guest }) => guest);
    return { steps: [{ kind, host, operator }], guests, previous_boot };
  },
});

/**
 * Whether only the host's previous boot needs fencing. The host crashed during a hold, which may have ended since; it
 * is back without a lease, and its current incarnation owns nothing.
 */
function awaitsPreviousBoot(host: HostId, snapshot: AgentSnapshot): boolean {
  const { claims } = snapshot;
  const status = reachabilityByHost(snapshot).get(host);
  if (claims.holds === undefined || !status?.isReachable || status.member?.hypervisor === false) return false;
  const present = status.self ? { inc: claims.inc, leased: claims.leaseRemainingMs > 0 } : status.advert;
  if (present?.leased !== false) return false;
  return guestsClaimedBy(host, snapshot).every(({ claim }) => claim !== undefined && claim.claim.inc < present.inc);
}
