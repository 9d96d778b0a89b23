/**
 * Changes that wait for a guest's next start. Only the host that runs the guest knows them, and reports them to the
 * others.
 */

import type { GuestId, HostId } from "@berth/claims";
import { type DeferredChange, driftTag } from "@berth/p2p/agent-notice";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { reachabilityByHost } from "./reachability.ts";

/** A pending change, with the host on which it is pending. */
export type ChangeElsewhere = DeferredChange & { readonly host: HostId };

/** Returns the pending changes of all other reachable hosts, by guest. */
export function changesElsewhere(snapshot: AgentSnapshot): ReadonlyMap<GuestId, readonly ChangeElsewhere[]> {
  const waiting = reportedElsewhere(snapshot).filter(({ tag }) => tag !== driftTag);
  return Map.groupBy(waiting, ({ name }) => name);
}

/** Returns the disks that policy no longer describes, on this host and on all reachable hosts. */
export function driftedDisks(snapshot: AgentSnapshot): NonNullable<StatusItem["drifted"]> {
  const own = (snapshot.lastPass?.promises ?? []).flatMap(({ name, drift = [] }) =>
    drift.map((each) => ({ name, host: snapshot.self, ...each })),
  );
  const others = reportedElsewhere(snapshot).filter(({ tag }) => tag === driftTag);
  return [...own, ...others.map(({ name, host, what, why }) => ({ name, host, what, remedy: why }))];
}

function reportedElsewhere(snapshot: AgentSnapshot): readonly ChangeElsewhere[] {
  const reachability = reachabilityByHost(snapshot);
  return [...(snapshot.troubles ?? [])].flatMap(([host, { pending = [] }]) =>
    host !== snapshot.self && reachability.get(host)?.heard === true
      ? pending.map((change) => ({ ...change, host }))
      : [],
  );
}
