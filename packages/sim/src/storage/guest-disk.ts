import type { GuestProcess } from "../host/guest-process.ts";

/**
 * The disk of one guest on shared storage: who may open it, and who is shut out.
 *
 * - `locks`: one QEMU has it open for writing, and the lock of a host that is out of contact is taken away when another one asks for it
 *   after the storage's own lease (NFSv4, clustered file systems).
 * - `no locks`: QEMU's lock is known to its own host only (NBD, iSCSI, LVM).
 * - `fences the old client`: the host that opens it shuts out a client that is out of contact (Ceph RBD).
 */
export type DiskKind = "locks" | "no locks" | "fences the old client";

/** Who speaks to the storage: QEMU itself, or the kernel for it. What a kernel has under way outlives the process. */
export type DiskClient = "process" | "kernel";

/** What a guest's disk lies on. */
export interface DiskSpec {
  readonly kind: DiskKind;
  readonly client: DiskClient;
  /** After so long without contact the storage gives a lock away, in ms. @default {@link lockLeaseMs} */
  readonly leaseMs?: number;
  /** As on NFSv4, it is the client that refuses writes under a lost lock, and it forgets the lock when the process is killed. @default false */
  readonly clientEnforcesLock?: boolean;
}

/** What a disk lies on when a fleet does not say: the protocol alone must hold there. */
export const plainDisk: DiskSpec = { kind: "no locks", client: "process" };

/** A host's contact to the storage, as the storage sees it. */
export interface StorageContact {
  /** True time at which it was lost; undefined while there is contact. */
  readonly lostMs: number | undefined;
}

/** What one process has open. */
export interface Connection {
  readonly process: GuestProcess;
  readonly disk: GuestDisk;
  readonly contact: StorageContact;
  /** It is open for writing; a paused copy that let go of it has it open no more. */
  open: boolean;
  /** The guest executes, and so it writes. */
  executes: boolean;
  /** Requests are under way and wait for the storage. */
  waits: boolean;
  /** Those requests were destroyed with their connection, and only the process still has them, to repeat them. */
  severed: boolean;
  /** The storage takes nothing from it any more. */
  revoked: boolean;
  /** Its writes land all the same: see `DiskSpec.clientEnforcesLock`. */
  isUnchecked?: boolean;
  /** Called when nothing is under way any more. */
  readonly drained: (() => void)[];
}

/** Of a clustered file system; an NFSv4 server takes tens of seconds. */
export const lockLeaseMs = 4_000;

/** One disk. */
export class GuestDisk {
  readonly name: string;
  readonly kind: DiskKind;
  readonly client: DiskClient;
  readonly clientEnforcesLock: boolean;
  readonly #leaseMs: number;
  /** Who has the lock, as the storage knows it. */
  holder: Connection | undefined;

  constructor(name: string, { kind, client, leaseMs = lockLeaseMs, clientEnforcesLock = false }: DiskSpec) {
    this.clientEnforcesLock = clientEnforcesLock;
    this.#leaseMs = leaseMs;
    this.name = name;
    this.kind = kind;
    this.client = client;
  }

  /** Opens it for writing. False when another one has it. */
  take(connection: Connection, nowMs: number): boolean {
    if (connection.revoked) return false;
    const { holder } = this;
    if (holder !== undefined && holder !== connection && !this.#makesWay(holder, nowMs)) return false;
    connection.open = true;
    this.holder = connection;
    return true;
  }

  /** The storage hears that it is closed, or that its host has begun anew. */
  close(connection: Connection): void {
    if (this.holder === connection) this.holder = undefined;
  }

  #makesWay(holder: Connection, nowMs: number): boolean {
    if (this.kind === "no locks") return true;
    const { lostMs } = holder.contact;
    if (lostMs !== undefined && (this.kind !== "locks" || nowMs - lostMs >= this.#leaseMs)) {
      holder.revoked = true;
      return true;
    }
    return this.kind === "fences the old client";
  }
}
