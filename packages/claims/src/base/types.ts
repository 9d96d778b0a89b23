/** Ballots, claims, registers and configurations are stored and sent, so their field names are fixed. */

/** A host's peer id. */
export type HostId = string;
/** The id of one voter *disk*. A wiped disk is another voter (protocol, step 2), so this is never the host's id. */
export type VoterId = string;
/** The fleet-wide key of a guest: its name in policy. The UUID is a separate field. */
export type GuestId = string;

/**
 * A Paxos ballot, ordered by `n`, then `host`, then `life`. `life` is the number of the agent run, which makes ballots
 * unique across restarts without a write per proposal: a restarted proposer cannot reuse a ballot with another value.
 */
export interface Ballot {
  readonly n: number;
  readonly host: HostId;
  readonly life: number;
}

/** The value of a guest's register, as it is stored and sent. `owner: null` means that the guest is released. */
export interface ClaimValue {
  readonly owner: HostId | null;
  /** Incarnation of the owner that this claim belongs to; 0 when released. */
  readonly inc: number;
  /**
   * Grows by one with every change of ownership, and skips ahead after a reset (`epochs.ts`). It starts again only with
   * a deleted register (protocol, step 18).
   */
  readonly epoch: number;
  /** Only `formats/` reads and writes this string. */
  readonly runId: string;
  /** After a handover: the host that may claim immediately, while the others wait 5 s (protocol, step 10). */
  readonly next?: HostId;
}

/** A Paxos acceptor's durable state for one guest. */
export interface Register {
  readonly promised: Ballot;
  readonly acceptedBallot?: Ballot;
  readonly value?: ClaimValue;
}

/** A voter's durable state for one host. */
export interface KnownHost {
  readonly inc: number;
  readonly nonce: string;
  /** Highest fenced incarnation, 0 when none: a fenced incarnation is never granted again. */
  readonly fenced: number;
}

export interface Voter {
  readonly voter: VoterId;
  /** The host whose agent serves this voter. */
  readonly host: HostId;
}

/** Timing of a fleet; see `profile.ts`. All milliseconds. */
export interface Profile {
  readonly name: string;
  /** R: the interval between renewals. */
  readonly renewMs: number;
  /** T_fence: the length of a lease at the host, counted from before the renewal was sent. */
  readonly fenceMs: number;
  /** K1: time from the deadline until a guest that is not confirmed stopped is frozen or killed. */
  readonly killMs: number;
  /** K: time from the deadline until the dead-man has stopped every guest that it can stop. */
  readonly stopMs: number;
  /** W: the further time that D_A allows for the watchdog device to reset the host. */
  readonly watchdogMs: number;
  /** Largest relative clock rate error that is assumed. */
  readonly rho: number;
  readonly pollMs: number;
  /** Resolution of the coarser clock. */
  readonly clockResolutionMs: number;
}

/** The voter set and timing profile that all members must agree on. Messages carry its `number` as `cfg`. */
export interface Configuration {
  readonly number: number;
  readonly voters: readonly Voter[];
  readonly profile: Profile;
  /** The previous voter set, so that any host with this configuration can complete the change (protocol, step 11). */
  readonly previous?: { readonly number: number; readonly voters: readonly Voter[] };
  /** Minimum quarantine of the new voters: D_A of the previous profile, if that was longer. */
  readonly quarantineMs?: number;
  /** Hosts that an operator declared dead in a `reset-quorum`, with the reason; absent for ordinary changes. */
  readonly reset?: { readonly deadHosts: readonly HostId[]; readonly operator: string; readonly reason: string };
}

/** Tells apart the installations that have had one host name. Stored and sent, so its field names are fixed. */
export interface HostIdentity {
  readonly key: string;
  /** The id of its store. */
  readonly store: string;
}

export interface FleetHost {
  readonly host: HostId;
  readonly identity?: HostIdentity;
  /** False for witnesses and observers, which never run guests. */
  readonly hypervisor: boolean;
  /** A read-only member: it stores no guest state and serves no requests. */
  readonly observer?: boolean;
  /** The placement keys that are this host's own names, and so match no other host. */
  readonly classes: readonly string[];
}

/** `quorum`: a guest never executes on two hosts. `gossip`: a guest always runs if a matching host is alive. */
export type Mode = "quorum" | "gossip";

/** What a host does with a guest when its lease runs out. `run` is for gossip mode only. */
export type OnIsolated =
  /** With `runsIfPinned`, a guest that no other host could run gets a pinned claim, and then keeps running. */
  | { readonly kind: "pause"; readonly runsIfPinned?: true }
  /** Like `pause`, but a copy that cannot release its disks is not killed, so the guest waits for this host. */
  | { readonly kind: "hold" }
  | { readonly kind: "down" }
  | { readonly kind: "pause-then-down"; readonly afterMs: number }
  | { readonly kind: "run" };

/** The placement constraints of a promise, in addition to its class. */
export interface AffinityRules {
  /** 0 to 99. Guests with a higher priority are placed and started first, and 0 yields to all others. @default 50 */
  readonly priority?: number;
  /** Anti-affinity groups, whose guests are placed on different hosts. */
  readonly apart?: readonly string[];
  /** Affinity groups, whose guests are placed on the same host. */
  readonly with?: readonly string[];
  /** Placement keys of the preferred hosts. */
  readonly prefer?: readonly string[];
}

/** A guest's promise, as evaluated on this host. */
export interface PromisedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
  readonly mode: Mode;
  readonly onIsolated: OnIsolated;
  /** `running` and `suspended` need a claim; `down` keeps it stopped everywhere. */
  readonly wanted: "running" | "suspended" | "down";
  /** Policy deletes the guest, so `wanted` is `down`. */
  readonly isDeleted?: true;
  /** A state record names disks of this very guest. After a deletion, such a promise is a rollback. */
  readonly hasRecordedDisks?: true;
  /** A shutdown from inside the guest counts as a stop order. */
  readonly staysOff?: true;
  /** Who ordered the stop. Set by the protocol when `wanted` is `down` because of a stop order. */
  readonly stoppedBy?: string;
  /** The third criterion of the survivor order (`guests/claiming/survivor-order.ts`). */
  readonly keep: "longest_running" | "newest_epoch";
  /** What eligibility depends on, usually the text of `environment_host`. Hosts gossip which keys they match. */
  readonly placementKey: string;
  readonly classMatch: boolean;
  /** This host may run the guest: the class holds, and the hypervisor and image are present. */
  readonly eligible: boolean;
  /**
   * The guest is promised only on other hosts, behind a class guard or a condition. This host tracks it so that no
   * second copy starts, but never claims it. If this host already owns the guest, it stays here. @default false
   */
  readonly guarded?: boolean;
  /** This fleet has created the guest, or it runs in a cloud. Its first start waits for no host's first report. */
  readonly hasNoEarlierCopy?: true;
  /** In a rebuilt fleet, claims exceed this epoch, and thus those of all records that the lost fleet may have left. */
  readonly epochFloor?: number;
  /** The shared pools that the guest writes to and that no state record on this host names (`shared-pools.ts`). */
  readonly pools?: readonly string[];
  /** A dependency that is to use one of those pools first. */
  readonly leavesPoolTo?: GuestId;
  readonly memoryKib: number;
  readonly wishes?: AffinityRules;
  /** The preferred placement keys of the affinity rules (`wishes.prefer`) that this host matches. */
  readonly preferred?: readonly string[];
  /** Guests that must be up before this guest starts. The dependencies contain no cycle. */
  readonly after?: readonly GuestId[];
  /** Up for its dependents once its guest agent responds, or after this many milliseconds. @default when it runs */
  readonly up?: "agent" | number;
  /** Changes whenever the promised definition does, which resets the crash backoff. */
  readonly definition?: string;
  /** The guest's hypervisor supports live migration. @default false */
  readonly movable?: boolean;
  /** Names of the disks that only this guest may write to, identical on every host. @default none is known */
  readonly disks?: readonly string[];
  /**
   * How a former owner is cut off from the guest's disks before another host starts it: by a configured command, or by
   * an operator's confirmation that the host is off.
   * @default no disk fencing
   */
  readonly diskFence?: "command" | "confirmed";
  /** The hosts that a fence device can switch off. The guest may leave those without an operator, even if unguarded. */
  readonly powerFenced?: readonly HostId[];
  /** The guest runs outside the fleet's hosts, so no reset stops it. */
  readonly isRemote?: true;
  /** The hypervisor cannot start the guest paused. */
  readonly startsRunning?: true;
  /** The start may have to take disks from former owners, so the claim names them even without `diskFence`. */
  readonly acquiresDisks?: true;
  /** How long the guest may take to shut down before it is destroyed. @default see `shutdown-time.ts` */
  readonly shutdownMs?: number;
}

/** Identifies a hypervisor process. A pid is reused, but the pair of pid and start time is not. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Start time in the kernel's ticks (field 22 of `/proc/PID/stat`). */
  readonly startTicks: number;
  readonly cgroup?: string;
}

/** The hypervisor's report on one guest, whether promised or not. */
export interface GuestObservation {
  readonly guest: GuestId;
  readonly uuid: string;
  /** `off` means that no process exists, and that was confirmed. */
  readonly state: "running" | "paused" | "off";
  /** Why the hypervisor cannot determine the state. `state` is then `running`, so that fencing assumes the worst. */
  readonly unknownReason?: string;
  /** The hypervisor is ending the guest. `state` is then `running`, because the guest may still execute. */
  readonly isShuttingDown?: true;
  readonly process?: ProcessIdentity;
  /** On the host's wall clock. Advertised for the survivor order, and never compared with a local clock. */
  readonly startedAtMs?: number;
  readonly autostart?: boolean;
  /** The guest agent has responded since the guest started. Checked only if a promise waits for that. */
  readonly agentUp?: boolean;
  /**
   * Why the guest is paused or off, if the hypervisor reports a relevant reason.
   * Paused: `io-error`, `crashed` (and preserved), `watchdog` (the guest's own), `job` (a save, snapshot or migration
   * is in progress), `halted` (permanently, by KVM).
   * Off: `crashed`, `destroyed`, `shutdown` (it powered itself off), `saved` (its memory is in a file).
   */
  readonly cause?: "io-error" | "crashed" | "watchdog" | "job" | "halted" | "destroyed" | "saved" | "shutdown";
}
