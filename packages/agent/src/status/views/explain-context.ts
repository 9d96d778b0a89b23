import type { GuestId, HostId } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { KnownGuest } from "./fleet-guests.ts";
import type { Reachability } from "./reachability.ts";

/** The input of all explanation steps. `reachability` holds the reachability of each host. */
export interface ExplainContext {
  readonly snapshot: AgentSnapshot;
  readonly guest: GuestId;
  readonly known: KnownGuest | undefined;
  readonly reachability: ReadonlyMap<HostId, Reachability>;
  readonly on: Reachability;
}
