import type { GuestId, HostId } from "@berth/claims";
import type { GuestDisk } from "@berth/domain-xml";
import type { BlockDevice } from "./block-device.ts";
import type { ResolvedPath } from "./mounts.ts";
import type { RunTool } from "./run-tool.ts";

export type DiskSource = Pick<GuestDisk, "type" | "place" | "protocol" | "servers" | "auth" | "configFile">;

export type DiskAuth = NonNullable<DiskSource["auth"]>;

/** Where a disk's data is. At most one member is set; none if the disk could not be located. */
export interface DiskLocation {
  readonly file?: ResolvedPath | undefined;
  readonly device?: BlockDevice | undefined;
  /** QEMU itself is the storage's client. */
  readonly network?: DiskSource;
}

/** A host's view of its storage. Functions throw if a path cannot be read, and return undefined if it does not exist. */
export interface StorageProbe {
  readonly fileId: (path: string) => string | undefined;
  readonly blockDevice: (path: string) => BlockDevice | undefined;
}

/** What a back end may use of this host. */
export interface StorageHost {
  readonly self: HostId;
  readonly run: RunTool;
  /** The value of a libvirt secret; empty if none is set, undefined if this host lacks the secret. @throws if it is private, or libvirt does not respond */
  readonly secret: (auth: DiskAuth) => Promise<Uint8Array | undefined>;
}

export interface Acquisition extends StorageHost {
  readonly guest: GuestId;
  /** During a migration the source still writes, and must not be disturbed. */
  readonly purpose: "start" | "migration";
  /** Hosts that lost the guest without stopping it. Empty unless this start is a failover in quorum mode. */
  readonly formerOwners: readonly HostId[];
  /** The IP addresses that they are known to have, without any that this host has too. */
  readonly formerAddresses?: readonly string[];
  /** Call right before anything that affects another host. @throws unless this host has the guest's claim and a lease */
  readonly requireClaim: () => void;
  /** Reports a problem that does not keep the guest off. It is a finding until `advise` has no objection, or the guest leaves this host. */
  readonly warn: (text: string) => void;
  /** With `scsi_reservations`: registers this host with the device's SCSI units, and preempts the former owners there. */
  readonly reserve?: ((device: BlockDevice) => Promise<void>) | undefined;
}

/**
 * `hangs`: I/O to it blocks or fails, and guests that run on it may be moved away. `lacks`: it is not set up here, which need not disturb a guest
 * that has it open. `unknown`: the probe cannot be run.
 */
export type StoreState =
  | { readonly is: "responds" }
  | { readonly is: "hangs" | "lacks" | "unknown"; readonly why: string };

/** One disk's replicas, as this host sees them. */
export interface ReplicationState {
  readonly resource: string;
  readonly role: "primary" | "secondary";
  readonly isUpToDate: boolean;
  readonly peer: {
    /** As the storage's configuration names it, which need not be its name in the fleet. */
    readonly name: string;
    /** Connected, and no write is acknowledged without it. */
    readonly isInSync: boolean;
  };
  /** In the storage's own terms. */
  readonly summary: string;
  /** From 0 to 1. */
  readonly resyncProgress?: number;
  /** Why Berth leaves these replicas to their operator: it neither promotes nor reconnects them. */
  readonly unmanaged?: string;
}

/** One kind of storage. To add one, write a file in `backends/` and list it in `backend-table.ts`. */
export interface StorageBackend {
  readonly name: string;
  /** Title and notes are the manual's text for this back end. */
  readonly title: string;
  readonly notes: string;
  /** Other hosts may reach the same data. */
  readonly shared: boolean;
  /** QEMU's image lock can be relied on to keep out a writer on another host. */
  readonly locksReachPeers: boolean;
  /** The kernel may still deliver writes to shared storage after QEMU was killed: only a reset or a fence stops them. */
  readonly writesOutliveQemu: boolean;
  /** Does no I/O. */
  detects(location: DiskLocation): boolean;
  /**
   * A string that is equal on all hosts for one disk and different for every other disk; undefined if there is none.
   * Its hash is a key in the voters' registers, shared with hosts on other releases: it must never change.
   */
  identity(location: DiskLocation, probe: StorageProbe): string | undefined;
  /** Makes the disk writable on this host. Idempotent. @throws AgentError with the tool's own error */
  acquire?(location: DiskLocation, acquisition: Acquisition): Promise<void>;
  /** Undoes `acquire` once the guest's process has gone. Idempotent. */
  release?(location: DiskLocation, host: StorageHost): Promise<void>;
  /** Names what the disk is lost together with, such as a mount or a cluster. Equal on all hosts. Does no I/O. */
  store?(location: DiskLocation): string | undefined;
  /** Whether this host reaches the disk's store. Never rejects, and changes nothing. `deadlineMs` is for probes that can take a late answer into account. */
  probe?(location: DiskLocation, host: StorageHost, deadlineMs?: number): Promise<StoreState>;
  /** For doctor: settings that would break a failover, each with its remedy. Changes nothing. */
  advise?(location: DiskLocation, host: StorageHost): Promise<readonly string[]>;
  /** Only where each host has a replica of its own. */
  replication?(location: DiskLocation, host: StorageHost): Promise<ReplicationState>;
  /**
   * Reconnects the replica, and frees a killed guest from suspended I/O. Call it on both hosts while they are out of sync: it never
   * disturbs a guest that is running or frozen. `isStale`: the voters' record allows this host's data to be discarded.
   */
  rejoin?(location: DiskLocation, host: StorageHost, isStale: boolean): Promise<void>;
}
