import type { Now } from "../base/time.ts";
import type { HostId, KnownHost } from "../base/types.ts";
import type { Fence, FenceReply } from "../formats/messages.ts";
import { isRecent } from "../lease-extender/recent-extension.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { fenceableInMs, isFenceEffective, leaseView } from "./lease-view.ts";

/**
 * Handles FENCE (protocol, step 6). It is refused while the lease is valid at this voter, and during quarantine or
 * hold-down. Otherwise the incarnation is fenced durably and permanently. One FENCE covers all guests of the host.
 * An operator's FENCE is refused only if this voter has just extended the lease, or renewed it beside a clone.
 *
 * An incarnation older than the known one is already fenced: its lease had expired when the newer one was admitted, and
 * it is never granted again. A valid lease of the newer incarnation is no reason to refuse. Otherwise a host that
 * restarted twice could never reclaim its own guests if a voter had missed the incarnation in between (seed 4100).
 */
export function onFence(deps: VoterDependencies, from: HostId, fence: Fence, now: Now): FenceReply["verdict"] {
  const { state, rules, outbox } = deps;
  const known = state.hosts.get(fence.host);
  if (fence.confirmedBy !== undefined) {
    const isAlive = [state.extensions, state.contested].some((signs) =>
      isRecent(signs.get(fence.host), fence.inc, now),
    );
    if (!rules.believesOperator(isAlive))
      return { kind: "live", remainingMs: fenceableInMs(state, rules, fence.host, now) };
    state.long.end(fence.host, fence.inc, now);
  }
  if (isFenceEffective(state, rules, fence.host, fence.inc, now)) return { kind: "ack" };
  if (fence.confirmedBy === undefined && !rules.mayFence(leaseView(state, rules, fence.host, now)))
    return { kind: "live", remainingMs: fenceableInMs(state, rules, fence.host, now) };
  if (known !== undefined && rules.isFenced(known, fence.inc)) return { kind: "ack" };
  const value: KnownHost = {
    inc: Math.max(known?.inc ?? 0, fence.inc),
    nonce: known?.nonce ?? "",
    fenced: Math.max(known?.fenced ?? 0, fence.inc),
  };
  state.hosts.set(fence.host, value);
  outbox.persist({ kind: "voter-host", host: fence.host, value });
  outbox.log({
    level: fence.confirmedBy === undefined ? "info" : "alarm",
    code: fence.confirmedBy === undefined ? "HOST_FENCED" : "HOST_CONFIRMED_DEAD",
    host: fence.host,
    text: `${fence.host} fenced (incarnation ${fence.inc}): requested by ${from}${fence.confirmedBy === undefined ? "" : `, confirmed by ${fence.confirmedBy}`}`,
  });
  return { kind: "ack" };
}
