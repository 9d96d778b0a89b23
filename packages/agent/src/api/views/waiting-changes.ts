/** Changes that wait for a guest's next start are known to the host that runs it, which tells the others. */
import type { GuestId, HostId } from "@berth/claims";
import type { DeferredChange } from "@berth/p2p/agent-notice";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import { hearings } from "./hearing.ts";

/** With the host where it waits. */
export type ChangeElsewhere = DeferredChange & { readonly host: HostId };

/** Of all other hosts that are heard, by guest. */
export function changesElsewhere(snapshot: AgentSnapshot): ReadonlyMap<GuestId, readonly ChangeElsewhere[]> {
  const heard = hearings(snapshot);
  const changes = [...(snapshot.troubles ?? [])].flatMap(([host, { pending = [] }]) =>
    host !== snapshot.self && heard.get(host)?.heard === true ? pending.map((change) => ({ ...change, host })) : [],
  );
  return Map.groupBy(changes, ({ name }) => name);
}
