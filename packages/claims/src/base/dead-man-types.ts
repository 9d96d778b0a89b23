import type { StopVerdict } from "./guard.ts";
import type { HoldbackAction, HoldbackEvent, HoldbackState, StoragePath } from "./holdback-types.ts";
import type { DeadManFeed, LogEvent } from "./ready.ts";
import type { GuestId, ProcessIdentity } from "./types.ts";

/**
 * The dead-man's observation of one guest. `unknown`: the process exists, but may not be suspended or stay so, because
 * the hypervisor does not respond or has paused the guest for a job (dump, save, snapshot, migration) that ends in a
 * resume. `off`: no thread is left.
 */
export interface DeadManObservation {
  readonly guest: GuestId;
  readonly state: "running" | "paused" | "off" | "unknown";
  readonly process?: ProcessIdentity;
  /** This host's kernel is the client of the guest's remote disks, so requests in flight outlive the process. */
  readonly kernelStorage?: boolean;
  /** Every path that those requests can take. Absent if they cannot be held back. */
  readonly storagePaths?: readonly StoragePath[];
}

export type CallOutcome = "done" | "failed";

export interface FrozenGuest {
  readonly guest: GuestId;
  readonly process: ProcessIdentity;
  /** The guest's suspend had returned, so it has no write in flight. */
  readonly drained: boolean;
  /**
   * The guest was confirmed frozen at the agent's request and never executes again. It stays listed until its process
   * exits. @default false
   */
  readonly surrendered?: true;
}

/** The kernel's view of a process that was signaled to freeze. */
export type FrozenState =
  | { readonly kind: "gone" }
  | { readonly kind: "executing" }
  | {
      readonly kind: "frozen";
      /** `waits`: the process has requests in the kernel, or a mount does not respond. `unknown`: inspect again. */
      readonly storage: "responds" | "waits" | "unknown";
      /**
       * The process can be waiting only for a replica on this host, which holds back its writes until the guest is
       * killed. @default false
       */
      readonly isOnReplica?: true;
      /** A device of the process has no path to its server, so a new request may fail at once. @default false */
      readonly isOffline?: true;
      /** The process holds locks that keep other hosts from opening its disks. */
      readonly holdsLocks: boolean;
    };

export type DeadManEvent =
  /** First event. `feed` is the tmpfs file, absent after boot; `guests` are those of the store's `owned` records. */
  | {
      readonly kind: "start";
      readonly bootId: string;
      readonly feed?: DeadManFeed;
      readonly guests: readonly GuestId[];
      /** What the previous dead-man of this boot left frozen. */
      readonly frozen?: readonly FrozenGuest[];
      readonly holdback?: HoldbackState;
    }
  /** Sent every `pollMs`, with the current content of the tmpfs file. */
  | { readonly kind: "poll"; readonly feed?: DeadManFeed }
  /** Follows `kill-tools`: whether a tool remains whose files another host can reach. */
  | { readonly kind: "tools-killed"; readonly isAnyLeft: boolean }
  /** The result of `observe`. A guest that is not listed is confirmed to be off. */
  | { readonly kind: "observed"; readonly guests: readonly DeadManObservation[] }
  /** The result of `freeze`: the process that was signaled, or undefined if the guest cannot be frozen. */
  | { readonly kind: "freezing"; readonly guest: GuestId; readonly process: ProcessIdentity | undefined }
  | { readonly kind: "inspected"; readonly guest: GuestId; readonly state: FrozenState }
  | HoldbackEvent
  /** A `suspend` or `let-go` has returned. Other actions do not produce this event. */
  | { readonly kind: "act-done"; readonly act: DeadManCall; readonly outcome: CallOutcome };

/** An action whose completion the dead-man must learn of. A guest has at most one in progress. */
export type DeadManCall =
  /** On success no virtual CPU of the guest runs, and all its disk requests have completed. */
  | { readonly kind: "suspend"; readonly guest: GuestId }
  /** Releases the disk locks of a suspended copy. The copy stays in memory; a resume takes the locks again or fails. */
  | { readonly kind: "let-go"; readonly guest: GuestId };

export type DeadManAction =
  /** Observes every guest: its process by pid and start time, and its state through libvirt with a short timeout. */
  | { readonly kind: "observe" }
  | DeadManCall
  | HoldbackAction
  /** Kills the processes that the agent has started for jobs (protocol, step 25). */
  | { readonly kind: "kill-tools" }
  /** Destroys the guest's storage connections, together with the data that the kernel has not yet sent on them. */
  | { readonly kind: "sever"; readonly guest: GuestId }
  /** `freeze`, `inspect` and `thaw` are immediate and do not depend on the hypervisor. */
  | { readonly kind: "freeze"; readonly guest: GuestId }
  | { readonly kind: "inspect" | "thaw"; readonly guest: GuestId; readonly process: ProcessIdentity }
  /** Kills through the cgroup or with SIGKILL, never through libvirtd. Without `process`, the pid file is used. */
  | { readonly kind: "kill"; readonly guest: GuestId; readonly process?: ProcessIdentity };

/** One batch of the dead-man's output, to be executed in order. */
export interface DeadManReady {
  readonly act: readonly DeadManAction[];
  /** Present while the lease is expired and everything is stopped. The watchdog device is then still fed. */
  readonly verdict: StopVerdict | undefined;
  readonly notes: readonly LogEvent[];
  /** When the next poll is due (boot time). */
  readonly nextWakeMs: number;
}
