import { type Configuration, type GuestId, Replicas } from "@berth/claims";
import type { BasePorts } from "./ports.ts";
import type { RecordStore } from "./record-store.ts";

export interface ReplicaSources extends Pick<BasePorts, "self" | "guest"> {
  standing(): { readonly config: Configuration; readonly leaseRemainingMs: number };
  readonly records: Pick<RecordStore, "get">;
  /** @default the production rules */
  readonly replicaRules?: ConstructorParameters<typeof Replicas>[1];
}

/** Returns a snapshot of the guest's replica state, valid until the task next waits. */
export function replicasOf(sources: ReplicaSources, guest: GuestId): Replicas {
  const { config, leaseRemainingMs } = sources.standing();
  const [view, held] = [sources.guest(guest), sources.records.get(guest)];
  return new Replicas({ self: sources.self, config, hasLease: leaseRemainingMs > 0, view, held }, sources.replicaRules);
}
