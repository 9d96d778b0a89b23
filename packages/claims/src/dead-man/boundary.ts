/** What goes into and comes out of the dead-man: a machine of its own, in a process of its own. */
import type { DeadManFeed, LogEvent } from "../ready.ts";
import type { GuestId, ProcessIdentity } from "../types.ts";

/**
 * What the dead-man sees of one guest. `unknown`: the process lives, and whether it is suspended, and stays so, cannot be told: the hypervisor
 * is silent, or has paused the guest for a work of its own (dump, save, snapshot, migration) and will resume it. `off`: no thread is left.
 */
export interface DeadManObservation {
  readonly guest: GuestId;
  readonly state: "running" | "paused" | "off" | "unknown";
  readonly process?: ProcessIdentity;
  /** Its disks lie on other machines and this host's kernel is their client: requests under way outlive the process. */
  readonly kernelStorage?: boolean;
}

/** How a call to the hypervisor ended. A `failed` one is made again at the next poll. */
export type CallOutcome = "done" | "failed";

export interface FrozenGuest {
  readonly guest: GuestId;
  readonly process: ProcessIdentity;
  /** Its suspend had returned: it has no write in flight. */
  readonly drained: boolean;
  /** It was confirmed frozen on the agent's request, and never executes again. It is listed until its process has gone. @default false */
  readonly surrendered?: true;
}

/** What the kernel shows of a process that was told to freeze. */
export type FrozenState =
  | { readonly kind: "gone" }
  | { readonly kind: "executing" }
  | {
      readonly kind: "frozen";
      /** `waits`: it has requests in the kernel, or one of its mounts does not respond. `unknown`: ask again. */
      readonly storage: "responds" | "waits" | "unknown";
      /** It can wait only for a replica on this host, which holds its writes back until the guest is killed. @default false */
      readonly isOnReplica?: true;
      /** Another host could not open its disks. */
      readonly holdsLocks: boolean;
    };

/** What happens to the dead-man. */
export type DeadManEvent =
  /** First event. `feed` is the tmpfs file, absent after boot; `guests` are those of the store's `owned` records. */
  | {
      readonly kind: "start";
      readonly bootId: string;
      readonly feed?: DeadManFeed;
      readonly guests: readonly GuestId[];
      /** What the previous dead-man of this boot left frozen. */
      readonly frozen?: readonly FrozenGuest[];
    }
  /** Every `pollMs`: the tmpfs file as it stands now. */
  | { readonly kind: "poll"; readonly feed?: DeadManFeed }
  /** Answer to `observe`: a guest that is not listed is off, and confirmed to be. */
  | { readonly kind: "observed"; readonly guests: readonly DeadManObservation[] }
  /** Answer to `freeze`: the process that was signalled, or none where this guest cannot be frozen. */
  | { readonly kind: "freezing"; readonly guest: GuestId; readonly process: ProcessIdentity | undefined }
  | { readonly kind: "inspected"; readonly guest: GuestId; readonly state: FrozenState }
  /** A suspend or a let-go has returned. Never told for the other acts. */
  | { readonly kind: "act-done"; readonly act: DeadManCall; readonly outcome: CallOutcome };

/** What has an end that the dead-man must know. One of these is under way for a guest at a time. */
export type DeadManCall =
  /** Done: no processor of the guest runs, and every request to its disks is done. */
  | { readonly kind: "suspend"; readonly guest: GuestId }
  /** Done: the suspended copy holds no lock of a disk. It stays in memory; a resume takes the locks again, or fails. */
  | { readonly kind: "let-go"; readonly guest: GuestId };

/** What the dead-man orders. */
export type DeadManAct =
  /** Look at every guest: processes by pid and start time, their state through libvirt with a short deadline. */
  | { readonly kind: "observe" }
  | DeadManCall
  /** Destroy the connections to its disks' storage, with all that the kernel has still to send on them. */
  | { readonly kind: "sever"; readonly guest: GuestId }
  /** These three are immediate, and independent of the hypervisor. */
  | { readonly kind: "freeze"; readonly guest: GuestId }
  | { readonly kind: "inspect" | "thaw"; readonly guest: GuestId; readonly process: ProcessIdentity }
  /** By cgroup or SIGKILL, never through libvirtd. Without `process`, by the pid file. */
  | { readonly kind: "kill"; readonly guest: GuestId; readonly process?: ProcessIdentity };

/** One batch of the dead-man, to be carried out as it stands. */
export interface DeadManReady {
  readonly act: readonly DeadManAct[];
  /** Whether to feed the watchdog device now (and to write the heartbeat that the agent reads). */
  readonly feedWatchdog: boolean;
  readonly notes: readonly LogEvent[];
  /** Boot-time moment of the next poll. */
  readonly nextWakeMs: number;
}
