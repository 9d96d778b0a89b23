/** The ports that the replica keeper and the rejoiner share. */
import type { GuestId, ObservedReplicas, Replicas } from "@berth/claims";
import type { BasePorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";

/** A replicated disk. Two disks with equal locations are the same. */
export interface ReplicatedDisk {
  readonly location: unknown;
}

export interface ObservedPair<Disk> extends ObservedReplicas {
  readonly disk: Disk;
  /** The longest time until an unmanaged replica notices a failed link. */
  readonly linkTimeoutMs?: number | undefined;
}

/** The observed pairs by resource name. A resource that is down has no device, and is omitted. */
export type ObservedPairs<Disk> = ReadonlyMap<string, ObservedPair<Disk>>;

export interface ReplicaStorage<Disk> {
  isReplicated(record: StateRecord): boolean;
  /** Includes disks that are attached only to the running guest. */
  disksOfRecord(record: StateRecord): readonly Disk[];
  disksOfDefinition(xml: string): readonly Disk[];
  /** Runs the storage tool, and fails with its error. */
  read(disks: readonly Disk[]): Task<ObservedPairs<Disk>>;
  /** Reconnects a replica to its peer. Where the two have diverged, a stale replica discards its data. */
  rejoin(disk: Disk, isStale: boolean): Task;
}

export interface ReplicaPorts<Disk> extends Pick<BasePorts, "guest" | "log"> {
  readonly storage: ReplicaStorage<Disk>;
  readonly records: { readonly guests: Iterable<GuestId>; get(guest: GuestId): StateRecord | undefined };
  /** A snapshot of the guest's replica state, valid until the task next waits. */
  replicasOf(guest: GuestId): Replicas;
  isPromised(guest: GuestId): boolean;
  /** Whether the last poll of the hypervisor found a process of the guest. */
  isActive(guest: GuestId): boolean;
}
