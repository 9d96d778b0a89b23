import type { GuestId, HostId } from "@berth/claims";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { KnownGuest } from "./fleet-guests.ts";
import type { Reachability } from "./reachability.ts";

/** Everything that the questions are answered from. */
export interface ExplainContext {
  readonly snapshot: AgentSnapshot;
  readonly guest: GuestId;
  readonly known: KnownGuest | undefined;
  readonly heard: ReadonlyMap<HostId, Reachability>;
  /** The host that is asked about. */
  readonly on: Reachability;
}
