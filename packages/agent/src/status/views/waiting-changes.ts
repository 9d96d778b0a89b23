/** Changes that wait for a guest's next start are known to the host that runs it, which tells the others. */

import type { GuestId, HostId } from "@berth/claims";
import { type DeferredChange, driftTag } from "@berth/p2p/agent-notice";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { reachabilityByHost } from "./reachability.ts";

/** With the host where it waits. */
export type ChangeElsewhere = DeferredChange & { readonly host: HostId };

/** Of all other hosts that are heard, by guest. */
export function changesElsewhere(snapshot: AgentSnapshot): ReadonlyMap<GuestId, readonly ChangeElsewhere[]> {
  const waiting = reportedElsewhere(snapshot).filter(({ tag }) => tag !== driftTag);
  return Map.groupBy(waiting, ({ name }) => name);
}

/** Disks that policy no longer describes, on this host and on all that are reachable. */
export function driftedDisks(snapshot: AgentSnapshot): NonNullable<StatusItem["drifted"]> {
  const own = (snapshot.lastPass?.promises ?? []).flatMap(({ name, drift = [] }) =>
    drift.map((each) => ({ name, host: snapshot.self, ...each })),
  );
  const others = reportedElsewhere(snapshot).filter(({ tag }) => tag === driftTag);
  return [...own, ...others.map(({ name, host, what, why }) => ({ name, host, what, remedy: why }))];
}

function reportedElsewhere(snapshot: AgentSnapshot): readonly ChangeElsewhere[] {
  const heard = reachabilityByHost(snapshot);
  return [...(snapshot.troubles ?? [])].flatMap(([host, { pending = [] }]) =>
    host !== snapshot.self && heard.get(host)?.heard === true ? pending.map((change) => ({ ...change, host })) : [],
  );
}
