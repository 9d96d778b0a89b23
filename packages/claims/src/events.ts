/**
 * What goes into a host's machine. Everything it knows of the world comes through these, each with one reading of both
 * clocks; it never asks. Observations are levels, not edges: the whole list, as often as the driver likes.
 */

import type { HoldSubject } from "./hold/hold-messages.ts";
import type { ExtenderReport } from "./lease-extender/types.ts";
import type { Message } from "./messages.ts";
import type { ArrivalEvent, DrainTerms } from "./move/move-state.ts";
import type { Action, DeadManFeed } from "./ready.ts";
import type { DurableRecord } from "./records.ts";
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

/** First event of a life, exactly once. */
export interface StartEvent {
  readonly kind: "start";
  /** Everything left in the store; empty at the very first start. */
  readonly durable: readonly DurableRecord[];
  /** The kernel's boot id (`/proc/sys/kernel/random/boot_id`). */
  readonly bootId: string;
  /** What the dead-man's tmpfs file says now; absent after a reboot. */
  readonly feed?: DeadManFeed;
  /** The configuration from the agent's files; a newer durable one wins. */
  readonly config: Configuration;
  /** Fresh random text, at least 128 bits: the nonce if this start begins a new incarnation. */
  readonly nonce: string;
}

/** Commands of an operator: explicit, typed, audited. */
export type OperatorCommand =
  /** Vouch that a host is off. Fences it whatever its lease says. Its guests move at once. */
  | { readonly kind: "confirm-dead"; readonly host: HostId; readonly operator: string }
  /** Found a new voter set from this host's voter when no majority is left. Every host in `deadHosts` is fenced. */
  | {
      readonly kind: "reset-quorum";
      readonly voters: readonly Voter[];
      readonly deadHosts: readonly HostId[];
      readonly operator: string;
      readonly reason: string;
    }
  /** Change the voter set in order: seal, copy, activate. */
  | { readonly kind: "change-voters"; readonly voters: readonly Voter[] }
  /** The same change, to the same voters with another profile. */
  | { readonly kind: "change-profile"; readonly profile: Profile }
  /** Stop one guest here and free its claim, for `to` when given. Never sent to a peer: `mayStrand`, even if no other host can start it, and `byDrain`, only while one can. */
  | {
      readonly kind: "release";
      readonly guest: GuestId;
      readonly to?: HostId;
      readonly mayStrand?: true;
      readonly byDrain?: true;
    }
  /** Move an owned guest while it runs, to where the plan says unless `to` is given. `boots`: where that cannot be, shut it down and start it there. */
  | { readonly kind: "move"; readonly guest: GuestId; readonly to?: HostId; readonly boots: boolean }
  /** Take that wish back. */
  | { readonly kind: "stay"; readonly guest: GuestId }
  /** Forget the crashes and failed starts of an owned guest, and start it now. */
  | { readonly kind: "retry"; readonly guest: GuestId }
  /** Ask to run a guest here although another host ranks higher; a live owner is not disturbed. */
  | { readonly kind: "claim"; readonly guest: GuestId }
  /** Hold something still for so long; 0 ends the hold. `stamp` grows from order to order: the time of day will do. */
  | { readonly kind: "hold"; readonly subject: HoldSubject; readonly forMs: number; readonly stamp: number }
  /** Keep a guest off on every host, for `forMs` or without an end; 0 lifts the stop. `stamp` as for a hold. */
  | {
      readonly kind: "stop";
      readonly guest: GuestId;
      readonly by: string;
      readonly forMs?: number;
      readonly stamp: number;
    }
  /** This host is being switched off in order: it shuts its guests down and keeps their claims, gives its long lease back, and stays held. */
  | { readonly kind: "switching-off" }
  /** The agent is about to stop, and another is expected within `forMs`. `stamp` as for a hold. */
  | { readonly kind: "restarting"; readonly forMs: number; readonly stamp: number }
  /** What the drain that follows, or the one in progress, may do. */
  | { readonly kind: "drain-terms"; readonly terms: DrainTerms }
  /** Independent of a drain: neither ends the other. */
  | { readonly kind: "cordon" }
  | { readonly kind: "uncordon" }
  | { readonly kind: "drain" }
  | { readonly kind: "undrain" };

/**
 * How an act ended. `too-late`: a resume whose `notAfter` passed before it was begun; nothing was asked of the hypervisor, and nothing
 * will be.
 */
export type ActionOutcome = "done" | "failed" | "too-late";

/** `disk`: another host still has its lock. `memory`: an operator saved it to a file of his own, and only he can restore it. */
export type StartAwaits = "disk" | "memory";

/** A peer whose process answers over its own link to this host. */
export interface ReachablePeer {
  readonly host: HostId;
  /** Milliseconds since anything came from it directly. */
  readonly ageMs: number;
}

/** Everything that can happen to a host. */
export type HostEvent =
  | StartEvent
  | ArrivalEvent
  /**
   * Time has passed: at the latest at `nextWakeMs`, as often as the driver likes. With `aheadMs` also what would be due within so
   * long and may come early is done now, so that it needs no wake-up of its own. @default 0
   */
  | { readonly kind: "wake"; readonly aheadMs?: number }
  /** A message whose sender the transport has authenticated. Sends to oneself come back this way too. */
  | { readonly kind: "message"; readonly from: HostId; readonly message: Message }
  /** The whole list of domains of this host; a guest that is not listed is off, and confirmed to be. */
  | { readonly kind: "observed"; readonly guests: readonly GuestObservation[] }
  /** A running guest's watchdog device has acted, or its guest agent has been silent for longer than its policy allows. */
  | {
      readonly kind: "guest-fault";
      readonly guest: GuestId;
      readonly fault: "watchdog-reset" | "watchdog-poweroff" | "agent-silent";
    }
  /** An act ended. Its effect is believed only from the next observation, except that `failed` allows a retry. */
  | {
      readonly kind: "act-done";
      readonly act: Action;
      readonly outcome: ActionOutcome;
      readonly reason?: string;
      /** Of a start that failed: what it waits for. Another host would wait as well, so it is tried again soon, and here. */
      readonly awaits?: StartAwaits;
      /** With `awaits: "disk"`, if the hypervisor names it. */
      readonly lockedDisk?: LockedDisk;
      /** Of a move: what the destination gave for it. */
      readonly ticket?: string;
      /** Of a move that failed: it cannot go live, however often it is tried. */
      readonly boots?: true;
    }
  /**
   * This host has made a new record of an owned guest's state. `blocksResume`: the guest was just started paused on other data than the
   * record before describes, and must not write before a majority knows.
   */
  | {
      readonly kind: "recorded";
      readonly guest: GuestId;
      readonly version: StateVersion;
      readonly blocksResume?: boolean;
      /** No other host has a current replica of one of its disks. */
      readonly hasSoleReplica?: boolean;
    }
  /** All guests that `host`, which may be this one, cannot start; replaces the list before. */
  | {
      readonly kind: "readiness";
      readonly host: HostId;
      readonly obstacles: readonly StartObstacle[];
    }
  /** All stores that `host` probes; replaces the list before. This host repeats its own every second while it has `users` of one that does not respond. */
  | {
      readonly kind: "stores";
      readonly host: HostId;
      readonly stores: readonly StoreReport[];
      readonly users?: readonly StoreUser[];
    }
  /** The whole set of promised guests; replaces the one before. A guest no longer in it is left alone from then on. */
  | { readonly kind: "policy"; readonly guests: readonly PromisedGuest[] }
  /** Whether every member that may run guests has said lately that it has the very policy of this host in force. About once a second. */
  | { readonly kind: "same-policy"; readonly everywhere: boolean }
  /** The whole list of members, this host included; replaces the one before. No host is waited for while none was given. */
  | { readonly kind: "members"; readonly hosts: readonly FleetHost[] }
  /** All guests of which this host has a domain, saved memory or a state record. No register is deleted before the first such list. */
  | { readonly kind: "remains"; readonly guests: readonly GuestId[] }
  /** What this host can carry. `hypervisorUp: false` while libvirt does not answer. */
  | {
      readonly kind: "capacity";
      readonly weight: number;
      readonly memoryFreeKib: number;
      /** What guests here may be promised together, whether they use it yet or not. @default no limit */
      readonly memoryForGuestsKib?: number;
      readonly hypervisorUp: boolean;
    }
  /** The dead-man's last heartbeat was read. Without one no guest is started or resumed. */
  | {
      readonly kind: "dead-man-alive";
      readonly watchdog: boolean;
      /** When it last had to stop guests, boot-time; absent where it does not tell. */
      readonly stoppedMs?: number;
      /** The guests that it has frozen. @default none */
      readonly frozen?: readonly GuestId[];
      /** Those of them that it will never thaw. @default none */
      readonly surrendered?: readonly GuestId[];
    }
  /** What the lease keeper has done since the last event. */
  | { readonly kind: "leases-extended"; readonly reports: readonly ExtenderReport[] }
  /** A connection to a peer came up: a full gossip exchange follows. */
  | { readonly kind: "peer-connected"; readonly host: HostId }
  /** The whole list of peers to which a link stands, every two seconds or so: replaces the one before. */
  | { readonly kind: "peers-heard"; readonly peers: readonly ReachablePeer[] }
  | { readonly kind: "operator"; readonly command: OperatorCommand };

/** Why a host cannot start a guest. */
export interface StartObstacle {
  readonly guest: GuestId;
  readonly why: string;
  /**
   * `local-data`: the host lacks only what a live migration copies. `unknown`: its check got no answer. `unchecked`: its first check
   * is under way. @default something else is missing
   */
  readonly kind?: "local-data" | "unknown" | "unchecked";
}

export interface LockedDisk {
  readonly path: string;
  /** Its server keeps a dead host's lock until that host's lease there ends, as in NFSv4. */
  readonly isLeased: boolean;
}
