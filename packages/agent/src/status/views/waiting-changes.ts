/** Only the host that runs a guest knows which changes wait for its next start, and reports them to the others. */

import type { GuestId, HostId } from "@berth/claims";
import { type DeferredChange, driftTag } from "@berth/p2p/agent-notice";
import { awaitedDiskTag } from "../../converge/pass-report.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { StatusItem } from "../items/status-items.ts";
import { reachabilityByHost } from "./reachability.ts";

export type ChangeElsewhere = DeferredChange & { readonly host: HostId };

export function changesElsewhere(snapshot: AgentSnapshot): ReadonlyMap<GuestId, readonly ChangeElsewhere[]> {
  const waiting = reportedElsewhere(snapshot).filter(({ tag }) => tag !== driftTag);
  return Map.groupBy(waiting, ({ name }) => name);
}

export function driftedDisks(snapshot: AgentSnapshot): NonNullable<StatusItem["drifted"]> {
  const own = (snapshot.lastPass?.promises ?? []).flatMap(({ name, drift = [] }) =>
    drift.map((each) => ({ name, host: snapshot.self, ...each })),
  );
  const others = reportedElsewhere(snapshot).filter(({ tag }) => tag === driftTag);
  return [...own, ...others.map(({ name, host, what, why }) => ({ name, host, what, remedy: why }))];
}

export function awaitedDisks(snapshot: AgentSnapshot): NonNullable<StatusItem["awaited_disks"]> {
  const own = (snapshot.lastPass?.promises ?? []).flatMap(({ name, pending }) =>
    pending.map((change) => ({ name, host: snapshot.self, ...change })),
  );
  return [...own, ...reportedElsewhere(snapshot)].flatMap(({ tag, ...change }) =>
    tag === awaitedDiskTag ? change : [],
  );
}

function reportedElsewhere(snapshot: AgentSnapshot): readonly ChangeElsewhere[] {
  const reachability = reachabilityByHost(snapshot);
  return [...(snapshot.troubles ?? [])].flatMap(([host, { pending = [] }]) =>
    host !== snapshot.self && reachability.get(host)?.isReachable === true
      ? pending.map((change) => ({ ...change, host }))
      : [],
  );
}
