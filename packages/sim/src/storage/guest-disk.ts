import type { GuestProcess } from "../host/guest-process.ts";

/**
 * The locking behavior of a guest's disk on shared storage.
 *
 * - `locks`: only one QEMU can open the disk for writing. The lock of an unreachable host is revoked when another host
 *   requests it after the storage's own lease has expired (NFSv4, clustered file systems).
 * - `no locks`: QEMU's lock is visible only on its own host (NBD, iSCSI, LVM).
 * - `fences the old client`: the host that opens the disk fences an unreachable client (Ceph RBD).
 */
export type DiskKind = "locks" | "no locks" | "fences the old client";

/** The storage client: QEMU itself, or the host's kernel. A kernel's requests in flight outlive the process. */
export type DiskClient = "process" | "kernel";

export interface DiskSpec {
  readonly kind: DiskKind;
  readonly client: DiskClient;
  /** Time without contact after which the storage revokes a lock. @default {@link lockLeaseMs} */
  readonly leaseMs?: number;
  /**
   * Whether the client refuses writes under a lost lock, as on NFSv4. Such a client forgets the lock when the process
   * is killed.
   * @default false
   */
  readonly clientEnforcesLock?: boolean;
  /** The kernel's client does not use TCP, as with Fibre Channel, so its writes cannot be held back. @default false */
  readonly isUnblockable?: boolean;
}

/** The default storage. It has no locks, so that safety depends on the protocol alone. */
export const plainDisk: DiskSpec = { kind: "no locks", client: "process" };

/** A host's connectivity to the storage, as the storage sees it. */
export interface StorageContact {
  /** True time at which contact was lost, or undefined while there is contact. */
  readonly lostMs: number | undefined;
}

/** One process's connection to its disk. */
export interface Connection {
  readonly process: GuestProcess;
  readonly disk: GuestDisk;
  readonly contact: StorageContact;
  /** Whether the disk is open for writing. False for a paused copy that has released the disk. */
  open: boolean;
  executes: boolean;
  /** Whether requests are in flight and waiting for the storage. */
  waits: boolean;
  /** Whether the pending requests were destroyed with their connection, so that only the process can retry them. */
  severed: boolean;
  /** Whether the storage rejects all further requests on this connection. */
  revoked: boolean;
  /** Whether writes land even after revocation; see `DiskSpec.clientEnforcesLock`. */
  isUnchecked?: boolean;
  /** Callbacks to run when no request is in flight. */
  readonly drained: (() => void)[];
}

/** The lock lease of a clustered file system. That of an NFSv4 server lasts tens of seconds. */
export const lockLeaseMs = 4_000;

export class GuestDisk {
  readonly name: string;
  readonly kind: DiskKind;
  readonly client: DiskClient;
  readonly clientEnforcesLock: boolean;
  /** Whether the dead-man can hold back the writes to this disk. All such disks are on one server. */
  readonly isBlockable: boolean;
  readonly #leaseMs: number;
  /** The connection that holds the lock, as the storage sees it. */
  holder: Connection | undefined;
  #lender: Connection | undefined;

  constructor(
    name: string,
    { kind, client, leaseMs = lockLeaseMs, clientEnforcesLock = false, isUnblockable }: DiskSpec,
  ) {
    this.isBlockable = client === "kernel" && isUnblockable !== true;
    this.clientEnforcesLock = clientEnforcesLock;
    this.#leaseMs = leaseMs;
    this.name = name;
    this.kind = kind;
    this.client = client;
  }

  /** Opens the disk for writing. Returns false if another connection holds the lock. */
  take(connection: Connection, nowMs: number): boolean {
    if (connection.revoked) return false;
    const { holder } = this;
    if (holder !== undefined && holder !== connection && !this.#yieldsLock(holder, nowMs)) return false;
    // A reachable client has passed the lock on cooperatively, and takes it back with its next write.
    if (holder !== undefined && holder !== connection && this.kind === "fences the old client") this.#lender = holder;
    connection.open = true;
    this.holder = connection;
    return true;
  }

  /** Releases the lock, when the storage learns that the connection was closed or that its host has rebooted. */
  close(connection: Connection): void {
    if (this.holder !== connection) return;
    const lender = this.#lender;
    this.holder = lender !== connection && lender?.open === true && !lender.revoked ? lender : undefined;
    this.#lender = undefined;
  }

  #yieldsLock(holder: Connection, nowMs: number): boolean {
    if (this.kind === "no locks") return true;
    const { lostMs } = holder.contact;
    if (lostMs !== undefined && (this.kind !== "locks" || nowMs - lostMs >= this.#leaseMs)) {
      holder.revoked = true;
      return true;
    }
    return this.kind === "fences the old client";
  }
}
