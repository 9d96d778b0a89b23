import type {
  BlockOutcome,
  CallOutcome,
  DeadManObservation,
  FrozenState,
  GuestId,
  ProcessIdentity,
  StoragePath,
  UnlistedGuest,
} from "@berth/claims";

/** Identifies a guest on a hypervisor's command line. The UUID is empty if unknown. */
export interface NamedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
}

export interface TrackedGuest extends NamedGuest {
  readonly process?: ProcessIdentity;
}

/** Calls are immediate and independent of the hypervisor. A frozen guest keeps its memory. */
export interface GuestFreezer {
  /** @returns the process that was signaled, or undefined if the guest must be killed instead */
  freeze(guest: NamedGuest): ProcessIdentity | undefined;
  inspect(guest: GuestId, process: ProcessIdentity): FrozenState;
  thaw(guest: GuestId, process: ProcessIdentity): void;
}

/** Holds back the writes that stopped guests have left in the kernel (protocol, step 28). No call rejects. */
export interface WriteBlocker {
  /** Checks the blocks, and adds the missing ones. With `isNew`, also discards the packets that are already queued. */
  block(paths: readonly StoragePath[], isNew: boolean): Promise<BlockOutcome>;
  /** Resolves to the reason if a block may be left. */
  unblock(paths: readonly StoragePath[]): Promise<string | undefined>;
  /** Returns the other guests that have a process. */
  findUnlisted(listed: ReadonlySet<GuestId>): Promise<readonly UnlistedGuest[]>;
}

/** Stops guests for the dead-man. Never throws or waits for the agent; a failed call is repeated at the next poll. */
export interface FenceDriver {
  /** Whether the hypervisor answered the last call. If not, guests cannot be paused through it. */
  readonly up: boolean;
  /** Messages that describe the fencing features that this host lacks. Empty until the probe shortly after startup. */
  readonly degraded: readonly string[];
  /** Fallback for a guest that cannot be paused. Without a freezer, such a guest is killed. */
  readonly freezer?: GuestFreezer | undefined;
  /** Without a blocker, a guest with writes in the kernel is stopped only by the host's reset. */
  readonly blocker?: WriteBlocker | undefined;
  /** Whether the guest certainly belongs to this driver. A driver without this method is asked about every guest. */
  has?(guest: NamedGuest): boolean;
  /** Returns each guest's state, within a fraction of the timing parameter K1. */
  poll(guests: readonly TrackedGuest[]): Promise<readonly DeadManObservation[]>;
  /** Pauses a guest. "done" means that the guest is stopped and has no I/O in flight. */
  suspend(guest: NamedGuest): Promise<CallOutcome>;
  /** The paused guest releases its disk locks but stays in memory. Also returns "done" if it held no locks. */
  releaseDisks(guest: NamedGuest): Promise<CallOutcome>;
  /**
   * Returns "done" once a guest that released its disks holds them again. Normally a resume reacquires the disks, and
   * this call fails until then. With `staysPaused`, this call reacquires them itself.
   */
  reacquireDisks(guest: NamedGuest, staysPaused: boolean): Promise<CallOutcome>;
  /** Records how running guests reach their storage. Call it periodically while the lease is valid. */
  recordStorage(guests: readonly TrackedGuest[]): void;
  /** Destroys the guest's connections to storage, including those that a killed process has left to the kernel. */
  sever(guest: NamedGuest): void;
  /** Does the same for recorded guests whose processes have exited. Cheap enough for every poll. */
  severOrphans?(): void;
  /** Kills a guest immediately, independently of libvirt. `recorded` is the guest's last known process. */
  kill(guest: NamedGuest, recorded: ProcessIdentity | undefined): "done" | "failed";
  close(): Promise<void>;
}
