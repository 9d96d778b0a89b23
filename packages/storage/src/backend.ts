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
  /** Set if QEMU itself is the storage client. */
  readonly network?: DiskSource;
}

/** The functions throw if a path cannot be read, and return undefined if it does not exist. */
export interface StorageProbe {
  readonly fileId: (path: string) => string | undefined;
  readonly blockDevice: (path: string) => BlockDevice | undefined;
}

export interface StorageHost {
  readonly self: HostId;
  readonly run: RunTool;
  /**
   * Returns the value of a libvirt secret: empty if no value is set, undefined if this host lacks the secret.
   * @throws if the secret is private, or libvirt does not respond
   */
  readonly secret: (auth: DiskAuth) => Promise<Uint8Array | undefined>;
}

export interface Acquisition extends StorageHost {
  readonly guest: GuestId;
  /** For a `migration`, the source host is still writing and must not be disturbed. */
  readonly purpose: "start" | "migration";
  /** Hosts that lost the guest without stopping it. Empty unless this start is a failover in quorum mode. */
  readonly formerOwners: readonly HostId[];
  /** Known IP addresses of the former owners, excluding any that this host also has. */
  readonly formerAddresses?: readonly string[];
  /** Call immediately before affecting another host. @throws unless this host has the guest's claim and a lease */
  readonly requireClaim: () => void;
  /**
   * Reports a problem that does not prevent the guest's start. It remains a finding until `advise` reports nothing or
   * the guest leaves this host.
   */
  readonly warn: (text: string) => void;
  /** Registers this host with the SCSI units and preempts the former owners. Present only with `scsi_reservations`. */
  readonly reserve?: ((device: BlockDevice) => Promise<void>) | undefined;
}

/**
 * Result of probing a disk's store.
 * - `hangs`: I/O blocks or fails, so guests that run on the store may be moved away.
 * - `lacks`: the store is not set up on this host, which need not affect a guest that has it open.
 * - `unknown`: the probe could not be run.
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
    /** The peer's name in the storage configuration, which may differ from its name in the fleet. */
    readonly name: string;
    /** The peer is connected, and no write is acknowledged without it. */
    readonly isInSync: boolean;
  };
  /** The storage holds back all I/O. */
  readonly isSuspended?: boolean;
  /** The state in the storage system's own terms. */
  readonly summary: string;
  /** Fraction of the resync that is complete, from 0 to 1. */
  readonly resyncProgress?: number;
  /** If set, the reason why Berth neither promotes nor reconnects these replicas, leaving that to the operator. */
  readonly unmanaged?: string;
  /** The storage's own verdict, if it acknowledges writes only with a majority of its nodes. */
  readonly hasQuorum?: boolean;
  /** The longest time until this host notices a failed link. Set if the replicas are unmanaged. */
  readonly linkTimeoutMs?: number;
}

/** One kind of storage. To add one, write a file in `backends/` and list it in `backend-table.ts`. */
export interface StorageBackend {
  readonly name: string;
  /** `title` and `notes` describe this back end in the manual. */
  readonly title: string;
  readonly notes: string;
  /** Whether other hosts may reach the same data. */
  readonly shared: boolean;
  /** Whether QEMU's image lock reliably excludes a writer on another host. */
  readonly locksReachPeers: boolean;
  /** Whether the kernel may write to shared storage after QEMU was killed. Only a reset or a fence stops that. */
  readonly writesOutliveQemu: boolean;
  /** Whether this back end handles the location. Must do no I/O. */
  detects(location: DiskLocation): boolean;
  /**
   * Returns a string that is equal on all hosts for one disk and different for every other disk, or undefined if there
   * is none. Its hash is a key in the voters' registers and is shared with hosts on other releases, so its format must
   * never change.
   */
  identity(location: DiskLocation, probe: StorageProbe): string | undefined;
  /** Further names by which a state record recognizes the disk after its identity has changed. */
  aliases?(location: DiskLocation): readonly string[];
  /** Makes the disk writable on this host. Idempotent. @throws AgentError with the tool's own error */
  acquire?(location: DiskLocation, acquisition: Acquisition): Promise<void>;
  /** Undoes `acquire` once the guest's process has exited. Idempotent. */
  release?(location: DiskLocation, host: StorageHost): Promise<void>;
  /** Names the disk's failure domain, such as a mount or a cluster. The name is equal on all hosts. Does no I/O. */
  store?(location: DiskLocation): string | undefined;
  /**
   * Checks whether this host can reach the disk's store. Never rejects and changes nothing. `deadlineMs` applies to
   * probes that can still use a late result.
   */
  probe?(location: DiskLocation, host: StorageHost, deadlineMs?: number): Promise<StoreState>;
  /**
   * Whether a server port carries the disk's data. Required where QEMU is the storage client, because the probe is then
   * another client, which can fail while the guest's connections work.
   */
  isDataPort?(location: DiskLocation, port: number): boolean;
  /**
   * Names the clients on this host that have the disk open. Implemented where the storage keeps a dead client's lock.
   * @param addresses this host's IP addresses
   */
  clients?(location: DiskLocation, host: StorageHost, addresses: readonly string[]): Promise<readonly string[]>;
  /** Frees what one of `clients` still holds after its process has exited, and nothing else. */
  evict?(location: DiskLocation, host: StorageHost, client: string): Promise<void>;
  /** Returns the settings that would break a failover, each with its remedy, for `berth doctor`. Changes nothing. */
  advise?(location: DiskLocation, host: StorageHost): Promise<readonly string[]>;
  /** Returns the replication state. Implemented only by back ends in which each host has its own replica. */
  replication?(location: DiskLocation, host: StorageHost): Promise<ReplicationState>;
  /**
   * Reconnects the replica, and frees a killed guest from suspended I/O. Call this on both hosts while they are out of
   * sync; it never disturbs a running or frozen guest. `isStale` means that the voters' record allows this host's data
   * to be discarded.
   */
  rejoin?(location: DiskLocation, host: StorageHost, isStale: boolean): Promise<void>;
}
