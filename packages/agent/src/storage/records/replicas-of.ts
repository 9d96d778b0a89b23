import { type GuestId, Replicas } from "@berth/claims";
import type { HostContext } from "../../core/host-context.ts";
import type { StateRecordStore } from "./state-record-store.ts";

export interface ReplicaSources {
  readonly home: Pick<HostContext["home"], "self">;
  readonly ownership: Pick<HostContext["ownership"], "guest" | "standing">;
  readonly records: Pick<StateRecordStore, "get">;
}

/** Returns a snapshot of the guest's replica state, valid until the next `await`. */
export function replicasOf({ home, ownership, records }: ReplicaSources, guest: GuestId): Replicas {
  const { config, leaseRemainingMs } = ownership.standing();
  const [view, held] = [ownership.guest(guest), records.get(guest)];
  return new Replicas({ self: home.self, config, hasLease: leaseRemainingMs > 0, view, held });
}
