import type { CallOutcome, DeadManObservation, FrozenState, GuestId, ProcessIdentity } from "@berth/claims";

/** Identifies a guest on a hypervisor's command line. The UUID is empty if unknown. */
export interface NamedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
}

export interface TrackedGuest extends NamedGuest {
  readonly process?: ProcessIdentity;
}

/** Stops and continues a guest's process with its memory. Immediate, and independent of the hypervisor. */
export interface GuestFreezer {
  /** @returns the process that was signalled; undefined if the guest must be killed instead */
  freeze(guest: NamedGuest): ProcessIdentity | undefined;
  inspect(guest: GuestId, process: ProcessIdentity): FrozenState;
  thaw(guest: GuestId, process: ProcessIdentity): void;
}

/**
 * Pauses, freezes or kills guests for the dead-man when the lease expires. Never throws and never waits for the agent; a failed call is
 * repeated at the next poll.
 */
export interface FenceDriver {
  /** Whether the hypervisor answered the last call. If not, guests can only be killed. */
  readonly up: boolean;
  /** Messages about what this host cannot do for its guests. Empty until probed, shortly after start-up. */
  readonly degraded: readonly string[];
  /** Without one, a guest that cannot be paused is killed. */
  readonly freezer?: GuestFreezer | undefined;
  /** Whether the guest certainly belongs to this driver. A driver without this method is asked about every guest. */
  has?(guest: NamedGuest): boolean;
  /** Returns each guest's state within a fraction of K1. */
  poll(guests: readonly TrackedGuest[]): Promise<readonly DeadManObservation[]>;
  /** Done means that the guest is stopped and has no I/O in flight. */
  suspend(guest: NamedGuest): Promise<CallOutcome>;
  /** Makes a suspended guest release its disk locks and stay in memory. Also done if it had none. */
  releaseDisks(guest: NamedGuest): Promise<CallOutcome>;
  /**
   * Done once a guest that released its disks has them again. A resume reacquires them, and this fails until then; for a guest that
   * `staysPaused`, this call does.
   */
  reacquireDisks(guest: NamedGuest, staysPaused: boolean): Promise<CallOutcome>;
  /** Records how running guests reach their storage. Call it periodically while the lease is valid. */
  recordStorage(guests: readonly TrackedGuest[]): void;
  /** Destroys its connections to storage, also those that a killed process has left to the kernel. */
  sever(guest: NamedGuest): void;
  /** Immediate, and independent of libvirt. `recorded` is the guest's last known process. */
  kill(guest: NamedGuest, recorded: ProcessIdentity | undefined): "done" | "failed";
  close(): Promise<void>;
}
