/**
 * The interface through which the agent and the simulator drive a host's protocol state machine.
 *
 * Create it with `createHost`, pass each event to `step`, beginning with `start`, and execute the batch from
 * `takeReady`.
 */

import type { HoldOrder, StopOrder } from "../formats/hold-messages.ts";
import type { GossipEntry, GuestAdvert } from "../formats/messages.ts";
import type { MaintenanceSlot } from "../formats/orders.ts";
import type { PlacementSnapshot } from "../placement/snapshot.ts";
import type { DiskResponse, TakenDisk } from "./disk-request.ts";
import type { HostEvent } from "./events.ts";
import type { AgentRunId, JobPause, LeaseTerm, RemoteTurn, SeenClaim } from "./job-types.ts";
import type { DrainTerms } from "./move-state.ts";
import type { Ready } from "./ready.ts";
import type { ShutdownView } from "./shutdown-state.ts";
import type { StateVersion } from "./state-version.ts";
import type { Now } from "./time.ts";
import type { ClaimValue, Configuration, GuestId, HostId } from "./types.ts";

export interface HostInit {
  readonly host: HostId;
  readonly fleet: string;
  /** Names the hardware: it survives a reboot, and differs on a clone of this host. @default the same everywhere */
  readonly machine?: string;
  /** Seeds jitter and the choice of gossip partners. Any 32-bit number, different on each host. */
  readonly seed: number;
  /** False for a witness, which votes and gossips but never runs a guest. */
  readonly hypervisor: boolean;
  /** How long after booting this host leaves guests to owners that have not been reachable since. @default 0 */
  readonly powerUpWaitMs?: number;
  /** Whether this host migrates guests away automatically when it has too many. @default false */
  readonly balances?: boolean;
  /** Whether leases outlive the agent (protocol, step 24). @default false */
  readonly standby?: boolean;
  /** A guest fails over once its store has been lost here, but not on another host, for this long. @default never */
  readonly storeFailoverMs?: number;
  /** For tests: the longest time that any state of a former guest is kept. @default a day */
  readonly retentionMs?: number;
}

/** A state machine without timers, sockets or disks. Each event comes with one reading of both clocks. */
export interface Host {
  step(event: HostEvent, now: Now): void;
  /** Returns the output since the last call; see `ready.ts` for the order of execution. */
  takeReady(): Ready;
  /** Returns a snapshot for `berth status` and the planner. Cheap and free of side effects. */
  view(now: Now, scope?: "owned"): HostView;
  owns(guest: GuestId): boolean;
  /** Returns the part of the view that does not grow with the guests, and can be read many times a second. */
  summary(now: Now): HostSummary;
  /** Returns the view's stop orders, or only that of one guest. */
  stops(now: Now, guest?: GuestId): Pick<HostView, "stops">;
  guest(guest: GuestId): GuestView | undefined;
  /**
   * Returns the other machine that may still run the guest, whether or not it is reachable.
   * @param seen a claim that the caller knows of, and that this host may have missed
   */
  mayRunOn(guest: GuestId, now: Now, seen?: SeenClaim): RemoteProcess | undefined;
  /** Returns why an incarnation of another host may still run the guests that need its lease. */
  mayRunGuests(host: HostId, inc: number, now: Now): RunReason | undefined;
  /** Returns why another host, or a tool that its agent has started, may still perform a step of that turn. */
  mayRunStep(turn: RemoteTurn, now: Now): RunReason | undefined;
  /** Undefined without a lease, or while the dead-man does not know of it because no policy has been loaded. */
  leaseTerm(now: Now): LeaseTerm | undefined;
  /** On a voter: the last agent run of the host that has ended with all its jobs' tools, according to its standby. */
  endedRunOf(host: HostId): AgentRunId | undefined;
  jobPauses(): readonly JobPause[];
  /** Returns the current input of the placement plan. Has no side effects. */
  placementSnapshot(now: Now): PlacementSnapshot;
  /** Returns why this host would refuse a live migration from the guest's owner, or undefined if it would accept. */
  refusesArrival(guest: GuestId, from: HostId, now: Now): string | undefined;
  /** Returns why a start that was issued earlier must not execute the guest now, or undefined if it may. */
  refusesExecution(guest: GuestId, now: Now): string | undefined;
  /** Returns a copy of the newest adverts of all hosts, including this one, for status output. Has no side effects. */
  gossipEntries(now: Now): readonly ReceivedEntry[];
  /** Returns what each host advertises about one guest. */
  advertsOf(guest: GuestId): ReadonlyMap<HostId, GuestAdvert>;
}

export type HostSummary = Omit<HostView, "guests" | "stops">;

export interface ReceivedEntry {
  readonly entry: GossipEntry;
  /** Measured on this host's boot-time clock; 0 for its own entries. */
  readonly ageMs: number;
}

/** The reasons in a guest's view that code reacts to. */
export type ReasonCode =
  /** A copy is on this host without a claim. */
  | "UNCLAIMED_COPY"
  /** Another guest holds the guest's UUID or one of its disks. */
  | "RESOURCE_TAKEN"
  /** This host's readiness check objects to the start, as when it lacks the data. */
  | "START_OBSTACLE"
  /** The owner is silent, and its claim states that nothing would reset it. */
  | "OWNER_UNGUARDED"
  | "START_FAILED"
  | "MEMORY_SHORT";

export type GuestPhase =
  | "idle"
  | "claiming"
  | "starting"
  | "running"
  | "suspended"
  | "isolated"
  | "stopping"
  | "releasing"
  | "losing"
  | "adopting"
  | "moving"
  | "arriving"
  | "unknown";

/**
 * Why a process may still exist. The agent's snapshot includes these strings, so they are fixed.
 *
 * - `pin`, `unconfined`: it needs no lease. Only the host's return or an operator ends the uncertainty.
 * - `hold`, `extension`: the host has a lease although it may be silent.
 * - `grant`: the host's lease is valid, or is not yet known to have expired.
 * - `unfenced`: the lease has expired, so the process is paused. It continues if the host renews before it is fenced.
 * - `unguarded`: the lease has expired, but nothing proves that the host has stopped the process.
 */
export type RunReason = "pin" | "unconfined" | "unguarded" | "hold" | "extension" | "grant" | "unfenced";

/** Another machine on which a guest's process may exist, as `mayStillRun` decides. */
export interface RemoteProcess {
  readonly host: HostId;
  readonly reason: RunReason;
}

/** One guest in a {@link HostView}. The agent's snapshot includes it, so the field names are fixed. */
export interface GuestView {
  readonly guest: GuestId;
  readonly phase: GuestPhase;
  /** This host has a durable claim under its current incarnation. Running the guest also requires the lease. */
  readonly owned: boolean;
  /** For an owned guest: the record version that its claim names, and whether a majority has yet to confirm it. */
  readonly record?: { readonly version: StateVersion; readonly isPending: boolean };
  /** The record version that the register named when this host last read it, unless the claim has changed since. */
  readonly requiredRecord?: StateVersion;
  /**
   * No state record exists under this claim yet, and no start in progress will write one. The agent must record the
   * paused copy as just started.
   */
  readonly needsRecord?: true;
  /** A copy that predates this claim exists on this host and is about to be destroyed. */
  readonly hasStaleCopy?: true;
  /** A majority of the voters reports that the claim's owner, another host, has stopped renewing its lease. */
  readonly isOwnerLate?: true;
  /** The claim as far as this host knows. */
  readonly claim?: ClaimValue;
  /** For an owned guest with `acquiresDisks`, until it has started: the hosts that lost it without stopping it. */
  readonly formerOwners?: readonly HostId[];
  /** The incarnations in which the former owners lost the guest. */
  readonly formerIncarnations?: readonly { readonly host: HostId; readonly inc: number }[];
  /** One sentence that explains why the guest does or does not run on this host. */
  readonly reason: string;
  readonly reasonCode?: ReasonCode;
  /** What keeps an owned guest from running as promised. Absent if nothing does, and in the result of `Host.guest`. */
  readonly trouble?: string;
  /** Absent if no other machine can be running the guest, and in the result of `Host.guest`. */
  readonly mayRunOn?: RemoteProcess;
  /** The disks whose registers have kept this host from claiming the guest. */
  readonly takenDisks?: readonly TakenDisk[];
  /** The latest response to a `disk-request` under the present claim. */
  readonly diskResponse?: DiskResponse;
  /** What the start of an owned guest waits for, such as another host's lock. */
  readonly startAwaits?: string;
  /** For a guest that was never claimed: a host that may be running it, and whose report its first start awaits. */
  readonly awaitedHost?: HostId;
  /** The host to which the guest's claim is pinned. On that host it is present only while the guest needs no lease. */
  readonly pinnedTo?: HostId;
  /** The claim is pinned to another machine that had this host's name. */
  readonly isPinnedToPredecessor?: true;
  /** No other host could run this owned guest, but it has no pin: it lacks the setting, or waits for these members. */
  readonly pinAwaits?: "setting" | readonly HostId[];
  /** This owned guest has a local disk and wants a pin, but these hosts have not reported that they lack its data. */
  readonly pinOpponents?: readonly HostId[];
  /** The last run of this owned guest that ended unplanned was stopped because a storage fence had broken its writes. */
  readonly wasRestartedAfterFence?: true;
  /** Why the start of an owned guest waits for `confirm-dead`, as `disk_fence` requires. */
  readonly diskFenceWait?: string;
  readonly isInGossipMode?: true;
  readonly stoppedBy?: string;
  /** The guests that start before this one. */
  readonly after?: readonly GuestId[];
  readonly drainWaits?: string;
  /** Names the unresponsive store of a guest that runs here, and what will happen to the guest. */
  readonly storeLoss?: string;
  /** The number of consecutive runs on this host that ended soon after starting; present from the second on. */
  readonly crashes?: number;
  readonly arrival?: { readonly from: HostId; readonly ticket: string };
}

/** A host that has recently kept its lease through the lease extender, and so is alive even without a connection. */
export interface ExtendedHost {
  readonly host: HostId;
  /** The hosts of the voters that are known to extend it. Empty for the viewing host itself. */
  readonly by: readonly HostId[];
  /** The requests come from the host's standby, so its agent is down. Voters of earlier releases tell no other host. */
  readonly isStandby?: true;
  /** The guests that the standby reports as off or paused, or as waiting for its agent. */
  readonly stoppedGuests?: readonly GuestId[];
  /** While a guest is stopped: the standby's guests that no other host could take. */
  readonly unplacedGuests?: readonly GuestId[];
}

/** How this host's ballots fare. The counts begin with the agent run. */
export interface BallotsView {
  /** How long a majority of the voters takes to answer; 0 if that is fast, or if no ballot ran recently. */
  readonly answerMs: number;
  readonly slowVoters: readonly { readonly host: HostId; readonly answerMs: number }[];
  readonly begun: number;
  readonly resent: number;
  /** The ballots that were given up because too few voters answered. */
  readonly expired: number;
}

/**
 * A host's own state, for status, the planner and tests. The agent's snapshot includes it, so the field names are
 * fixed. `life` is the number of the agent run, and `votersHeard` counts the reachable voters.
 */
export interface HostView {
  readonly config: Configuration;
  readonly inc: number;
  readonly life: number;
  /** 0 without a lease. */
  readonly leaseRemainingMs: number;
  /** Absent if there never was a hold. `isSettled`: a majority knows the holds, and the lease has their length. */
  readonly holds?: { readonly orders: readonly HoldOrder[]; readonly isSettled: boolean };
  /** Active and lifted stop orders, if any. `isConfirmed`: a majority has reported the order as persisted. */
  readonly stops?: readonly (StopOrder & { readonly isConfirmed: boolean })[];
  /** Set after the `restarting` command, until the long leases that the restart needs are granted. */
  readonly preparesRestart?: true;
  readonly shutdown?: ShutdownView;
  /** The voters that have powered off although the quorum needed them, while the long leases for that last. */
  readonly quorumLeftWith?: readonly HostId[];
  /** Absent if the slot was never taken. */
  readonly maintenance?: MaintenanceSlot;
  /** Present while this host is being drained. */
  readonly drainTerms?: DrainTerms;
  readonly cordoned?: true;
  /** A claim is pinned, or a guest has `on_isolated=run_if_pinned`, on this host or according to an advert. */
  readonly usesPins?: true;
  /** Absent if there are none. */
  readonly extendedLeases?: readonly ExtendedHost[];
  readonly ballots?: BallotsView;
  /** The hosts without an agent whose guests a change of voters or profile would restart. Absent if there are none. */
  readonly standbysWithGuests?: readonly HostId[];
  readonly votersHeard: number;
  readonly votersNeeded: number;
  readonly guests: readonly GuestView[];
  readonly voter?: {
    readonly active: boolean;
    readonly liveHosts: number;
    readonly quarantineMs: number;
    readonly sealed: boolean;
    readonly registers?: number;
  };
}
