/**
 * The inputs of a host's state machine. The machine learns everything through these events, each with one reading of
 * both clocks, and never queries anything. Observations are level-triggered: each is a complete list and may be
 * repeated.
 */

import type { HoldSubject, StopOrder } from "../formats/hold-messages.ts";
import type { Message } from "../formats/messages.ts";
import type { MaintenanceSlot } from "../formats/orders.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { DiskRelease, DiskRequest } from "./disk-request.ts";
import type { FleetAge } from "./epochs.ts";
import type { ExtenderReport } from "./extender-types.ts";
import type { Guard } from "./guard.ts";
import type { JobPauseEvent } from "./job-types.ts";
import type { ArrivalEvent, DrainTerms } from "./move-state.ts";
import type { Action, DeadManFeed } from "./ready.ts";
import type { StandbyCharter } from "./standby-types.ts";
import type { StateVersion } from "./state-version.ts";
import type { StoreReport, StoreUser } from "./store-report.ts";
import type {
  Configuration,
  FleetHost,
  GuestId,
  GuestObservation,
  HostId,
  Profile,
  PromisedGuest,
  Voter,
} from "./types.ts";

/** The first event of an agent run, sent exactly once. */
export interface StartEvent {
  readonly kind: "start";
  /** All records in the store; empty at the first start. */
  readonly durable: readonly DurableRecord[];
  /** The incarnation with which this host left the fleet, if it has joined it again. The voters remember it. */
  readonly formerInc?: number;
  /** The kernel's boot id (`/proc/sys/kernel/random/boot_id`). */
  readonly bootId: string;
  /** The current content of the dead-man's tmpfs file; absent after a reboot. */
  readonly feed?: DeadManFeed;
  /** What the previous agent run of this boot left for the standby. */
  readonly charter?: StandbyCharter | undefined;
  /** The configuration from the agent's files. A newer configuration in the store takes precedence. */
  readonly config: Configuration;
  /** A fresh random string of at least 128 bits, used as the nonce if this start begins a new incarnation. */
  readonly nonce: string;
}

export type OperatorCommand =
  /**
   * Confirms that a host is off. The host is fenced regardless of its lease, and its guests fail over immediately.
   * `upToInc` spares the later incarnations of a host that is back.
   */
  | { readonly kind: "confirm-dead"; readonly host: HostId; readonly operator: string; readonly upToInc?: number }
  /** Creates a new voter set from this host's voter when no majority is left. Every host in `deadHosts` is fenced. */
  | {
      readonly kind: "reset-quorum";
      readonly voters: readonly Voter[];
      readonly deadHosts: readonly HostId[];
      readonly operator: string;
      readonly reason: string;
      /** Bounds the configurations that this host may have missed. @default the fleet is new */
      readonly age?: FleetAge;
    }
  /** Changes the voter set: seal, copy, activate. `force` does so even if that restarts the guests of a standby. */
  | { readonly kind: "change-voters"; readonly voters: readonly Voter[]; readonly force?: true }
  /** Changes the timing profile, as a voter change with the same voters. */
  | { readonly kind: "change-profile"; readonly profile: Profile; readonly force?: true }
  /**
   * Stops a guest on this host and releases its claim, reserved for `to` if given. `mayStrand` releases it even if no
   * other host can start it, and `byDrain` only while one can. These two flags are never sent to a peer.
   */
  | {
      readonly kind: "release";
      readonly guest: GuestId;
      readonly to?: HostId;
      readonly mayStrand?: true;
      readonly byDrain?: true;
    }
  /**
   * Live-migrates an owned guest to `to`, or else to the host that the plan chooses. With `boots`, a guest that cannot
   * migrate is shut down and started on the destination.
   */
  | { readonly kind: "move"; readonly guest: GuestId; readonly to?: HostId; readonly boots: boolean }
  | { readonly kind: "stay"; readonly guest: GuestId }
  /** Resets the crash and failed-start counts of an owned guest, and starts it immediately. */
  | { readonly kind: "retry"; readonly guest: GuestId }
  /** Requests a guest for this host even if another host ranks higher. A live owner keeps the guest. */
  | { readonly kind: "claim"; readonly guest: GuestId }
  /** `forMs: 0` ends the hold. `stamp` must increase with each order; wall-clock time suffices. */
  | { readonly kind: "hold"; readonly subject: HoldSubject; readonly forMs: number; readonly stamp: number }
  /** Keeps a guest off on every host, for `forMs` or indefinitely; 0 lifts the stop. `stamp` is as for a hold. */
  | {
      readonly kind: "stop";
      readonly guest: GuestId;
      readonly by: string;
      readonly forMs?: number;
      readonly stamp: number;
    }
  /** An orderly power-off: the guests that no drain moves stop here, and then this host returns its long lease. */
  | { readonly kind: "switching-off" }
  /**
   * The agent is about to stop and is expected to restart within `forMs`. With `powersOff`, its host goes too, and
   * `forMs` is how long the other hosts may continue without a quorum. `stamp` is as for a hold.
   */
  | { readonly kind: "restarting"; readonly forMs: number; readonly stamp: number; readonly powersOff?: boolean }
  /** Stops every guest of the fleet on its host, until the shutdown is canceled or a host boots. */
  | { readonly kind: "shutdown"; readonly withinMs?: number; readonly powersOff: boolean; readonly stamp: number }
  | { readonly kind: "cancel-shutdown"; readonly stamp: number }
  /** Takes, updates or frees the fleet's maintenance slot. */
  | { readonly kind: "maintenance"; readonly slot: MaintenanceSlot; readonly stamp: number }
  | { readonly kind: "drain-terms"; readonly terms: DrainTerms }
  /** A cordon is independent of a drain: neither ends the other. */
  | { readonly kind: "cordon" }
  | { readonly kind: "uncordon" }
  | { readonly kind: "drain" }
  | { readonly kind: "undrain" };

/**
 * `too-late`: a resume's `notAfter` passed before it began, or `Host.refusesExecution` refused a start. The hypervisor
 * was not asked to execute the guest, and will not be.
 */
export type ActionOutcome = "done" | "failed" | "too-late";

/** `disk`: another host holds the lock. `memory`: an operator saved the guest's memory and must restore it. */
export type StartAwaits = "disk" | "memory";

export interface FormerGuest {
  readonly guest: GuestId;
  readonly ending: "abandonment" | "deletion";
}

export interface ReachablePeer {
  readonly host: HostId;
  /** Time since anything was last received directly from the peer. */
  readonly ageMs: number;
}

export type HostEvent =
  | StartEvent
  | ArrivalEvent
  | JobPauseEvent
  /**
   * Timer event, due at `nextWakeMs` at the latest; extra ones are harmless. Work that is due within `aheadMs` and may
   * run early is done too, which saves a wake-up. @default 0
   */
  | { readonly kind: "wake"; readonly aheadMs?: number }
  /** The transport has authenticated the sender. Messages that this host sends to itself also arrive this way. */
  | { readonly kind: "message"; readonly from: HostId; readonly message: Message }
  /** The complete list of this host's domains. A guest that is not listed is confirmed to be off. */
  | { readonly kind: "observed"; readonly guests: readonly GuestObservation[] }
  /**
   * A running guest's watchdog device has fired, or its guest agent has been silent for longer than policy allows.
   * `writes-failing`: a pinned guest's writes fail while this host has no lease. `writes-fenced`: a fence broke them.
   */
  | {
      readonly kind: "guest-fault";
      readonly guest: GuestId;
      readonly fault: "watchdog-reset" | "watchdog-poweroff" | "agent-silent" | "writes-failing" | "writes-fenced";
    }
  /** The stop orders from the backups of a rebuilt fleet. They keep their serials, so any later order prevails. */
  | { readonly kind: "saved-stops"; readonly orders: readonly StopOrder[] }
  /** The holder of one of a guest's `takenDisks` has released it, so the next claim may take it. */
  | { readonly kind: "disk-released"; readonly guest: GuestId; readonly identity: string; readonly record: DiskRelease }
  /** An owned guest is about to get a further disk. The response appears in the guest's view. */
  | { readonly kind: "disk-request"; readonly guest: GuestId; readonly request: DiskRequest }
  /** An action has ended. Its effect counts only once it is observed, except that `failed` allows a retry. */
  | {
      readonly kind: "act-done";
      readonly act: Action;
      readonly outcome: ActionOutcome;
      readonly reason?: string;
      /** Another host would have to wait for the same thing, so the failed start is retried soon on this host. */
      readonly awaits?: StartAwaits;
      /** The locked disk, if `awaits` is `disk` and the hypervisor names the disk. */
      readonly lockedDisk?: LockedDisk;
      /** For a migration: the ticket that the destination issued. */
      readonly ticket?: string;
      /** For a failed migration: retrying cannot help, so the guest can move only by restarting. */
      readonly boots?: true;
      /** For a shutdown that is not over: the bytes that the guest has written to its disks since its start. */
      readonly writtenBytes?: number;
    }
  /**
   * This host has written a new state record for an owned guest. `blocksResume`: the guest was just started paused on
   * other data than the previous record describes, and must not write until a majority has the new version.
   */
  | {
      readonly kind: "recorded";
      readonly guest: GuestId;
      readonly version: StateVersion;
      readonly blocksResume?: boolean;
      /** No other host has a current replica of one of the guest's disks. */
      readonly hasSoleReplica?: boolean;
    }
  /** The state records that this host would start guests from. No `version` means that any record will do. */
  | {
      readonly kind: "records-held";
      readonly guests: readonly {
        readonly guest: GuestId;
        readonly version: StateVersion | undefined;
        /** The host that has recorded the guest while it was kept off. */
        readonly home?: HostId;
        /** The record names a disk that is neither shared nor replicated. */
        readonly hasLocalDisk?: true;
      }[];
    }
  /**
   * An owned guest has started or stopped, and its record is not written yet. The guest is neither resumed nor released
   * until the event is repeated without `awaits`, which says why it waits.
   */
  | { readonly kind: "recording"; readonly guest: GuestId; readonly awaits?: string }
  /** A record that names only this host's replica as current is being written. The guest must not migrate meanwhile. */
  | { readonly kind: "marking-replica"; readonly guest: GuestId }
  /** A record that names other disks than the last one is being written. The guest must not migrate meanwhile. */
  | { readonly kind: "recording-disks"; readonly guest: GuestId }
  /** The drawbacks of all hosts. Replaces the previous list. */
  | { readonly kind: "drawbacks"; readonly drawbacks: readonly Drawback[] }
  /** All guests that `host`, which may be this host, cannot start. Replaces the previous list. */
  | {
      readonly kind: "readiness";
      readonly host: HostId;
      readonly obstacles: readonly StartObstacle[];
    }
  /**
   * All stores that `host` probes. Replaces the previous list. This host repeats its own report every second while an
   * unresponsive store has `users`.
   */
  | {
      readonly kind: "stores";
      readonly host: HostId;
      readonly stores: readonly StoreReport[];
      /** The longest time that a peer's report can have been in transit (`store-stamps.ts`). */
      readonly delayMs?: number;
      readonly users?: readonly StoreUser[];
    }
  /** All promised guests. Replaces the previous set; a guest that is no longer listed is left alone. */
  | { readonly kind: "policy"; readonly guests: readonly PromisedGuest[] }
  /** The guests that have ended according to their state records. A name that policy promises is ignored. */
  | { readonly kind: "former-guests"; readonly guests: readonly FormerGuest[] }
  /** Whether all members that may run guests recently reported this host's policy. Sent about once a second. */
  | { readonly kind: "same-policy"; readonly everywhere: boolean }
  /** All members, including this host. Until the first list arrives, no member is waited for. */
  | { readonly kind: "members"; readonly hosts: readonly FleetHost[] }
  /** All guests with a domain, saved memory or a state record here. No register is deleted before the first list. */
  | { readonly kind: "remains"; readonly guests: readonly GuestId[] }
  /** This host's capacity. `hypervisorUp` is false while libvirt does not respond. */
  | {
      readonly kind: "capacity";
      readonly weight: number;
      readonly memoryFreeKib: number;
      /** Limit on the total memory of this host's guests, whether they use it yet or not. @default no limit */
      readonly memoryForGuestsKib?: number;
      readonly hypervisorUp: boolean;
    }
  /** The dead-man's heartbeat was read. Without a recent heartbeat no guest is started or resumed. */
  | {
      readonly kind: "dead-man-alive";
      /** What this host's claims are to state. @default nothing */
      readonly guard?: Guard;
      /** The watchdog device is open, and is fed for the dead-man's list. @default false */
      readonly isArmed?: boolean;
      /** When the dead-man last had to stop guests (boot time); absent if it does not report that. */
      readonly stoppedMs?: number;
      /** The guests that the dead-man has frozen. @default none */
      readonly frozen?: readonly GuestId[];
      /** The frozen guests that the dead-man will never thaw. @default none */
      readonly surrendered?: readonly GuestId[];
      /** The guests that an operator has resumed and the dead-man has suspended again. @default none */
      readonly undoneResumes?: readonly GuestId[];
      /** The guests that must stay paused until their change of disks is recorded. @default none */
      readonly unrecorded?: readonly GuestId[];
      /** The dead-man holds back writes of this incarnation's guests. @default false */
      readonly holdsWrites?: boolean;
    }
  /** The extensions that the lease extender has obtained or granted since the last event. */
  | { readonly kind: "leases-extended"; readonly reports: readonly ExtenderReport[] }
  /** A connection to a peer was established. A full gossip exchange follows. */
  | { readonly kind: "peer-connected"; readonly host: HostId }
  /** All connected peers, sent about every two seconds. Replaces the previous list. */
  | { readonly kind: "peers-heard"; readonly peers: readonly ReachablePeer[] }
  | { readonly kind: "operator"; readonly command: OperatorCommand };

/** A reason to prefer another host for a guest, such as a start that has failed there. */
export interface Drawback {
  readonly guest: GuestId;
  readonly host: HostId;
  readonly why: string;
  /** Placement prefers the host with the lowest sum. */
  readonly weight: number;
}

export interface StartObstacle {
  readonly guest: GuestId;
  readonly why: string;
  /**
   * `local-data`: the host lacks only what a live migration copies. `unknown`: the readiness check got no response.
   * `unchecked`: the first check is in progress. @default something else is missing
   */
  readonly kind?: "local-data" | "unknown" | "unchecked";
  /** Only without a `kind`: the guest's local data is among the things that the host lacks. */
  readonly lacksLocalData?: true;
}

export interface LockedDisk {
  readonly path: string;
  /** The storage server keeps a dead host's lock until that host's lease at the server expires, as in NFSv4. */
  readonly isLeased: boolean;
}
