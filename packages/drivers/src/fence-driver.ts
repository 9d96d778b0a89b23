/** What the dead-man can do to guests. One for each kind of hypervisor; none of them may wait for the agent. */
import type { CallOutcome, DeadManObservation, GuestId, ProcessIdentity } from "@berth/claims";

/** What names a guest on a hypervisor's command line; an empty UUID is not known. */
export interface NamedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
}

/** A guest and the process that was last known to be its. */
export interface LookedFor extends NamedGuest {
  readonly process?: ProcessIdentity;
}

/** The dead-man's hand. Nothing here throws; what fails is tried again at the next poll. */
export interface FenceDriver {
  /** Whether guests can be suspended, as far as the last try showed. Without that they can only be killed. */
  readonly up: boolean;
  /** What this machine cannot do for guests, in sentences. Empty until it was tried, soon after the start. */
  readonly degraded: readonly string[];
  /** Whether this guest is certainly one of this hand's, told at once. A hand without it looks for every guest. */
  has?(guest: NamedGuest): boolean;
  /** What is true of each guest now, in a fraction of K1. */
  look(guests: readonly LookedFor[]): Promise<readonly DeadManObservation[]>;
  /** Done: the hypervisor has answered that the guest is stopped, so nothing is under way to its disks. */
  suspend(guest: NamedGuest): Promise<CallOutcome>;
  /** Of a suspended guest: it gives up its disks' locks and stays in memory. Done also where it had none. */
  letGo(guest: NamedGuest): Promise<CallOutcome>;
  /**
   * Under a lease again, of a guest that let go: done once it has its disks. A resume gives them back; a guest that `staysPaused` gets them by this
   * call. Failed while it is still to be resumed.
   */
  takeDisks(guest: NamedGuest, staysPaused: boolean): Promise<CallOutcome>;
  /** Notes how living guests reach their storage. To be called now and then while all is well. */
  note(guests: readonly LookedFor[]): void;
  /** Destroys its connections to storage, also those that a killed process has left to the kernel. */
  sever(guest: NamedGuest): void;
  /** At once and without libvirt: `recorded` is the process that was last known to be the guest's. */
  kill(guest: NamedGuest, recorded: ProcessIdentity | undefined): "done" | "failed";
  close(): Promise<void>;
}
