/**
 * One agent's whole protocol machine: what the agent and the simulator drive.
 *
 *     const host = createHost({ host: "h1", fleet: "f", seed: 7, hypervisor: true });
 *     host.step({ kind: "start", ... }, now);  const batch = host.takeReady();
 */

import type { HostEvent } from "./events.ts";
import type { HoldOrder, StopOrder } from "./hold/hold-messages.ts";
import type { GossipEntry } from "./messages.ts";
import type { DrainTerms } from "./move/move-state.ts";
import type { PlacementSnapshot } from "./placement/snapshot.ts";
import type { Ready } from "./ready.ts";
import type { StateVersion } from "./state-version.ts";
import type { Now } from "./time.ts";
import type { ClaimValue, Configuration, GuestId, HostId } from "./types.ts";

/** What never changes during a life. */
export interface HostInit {
  readonly host: HostId;
  readonly fleet: string;
  /** Seed of jitter and of the choice of gossip partners; any 32-bit number, different on each host. */
  readonly seed: number;
  /** False for a witness: it votes and gossips and never runs a guest. */
  readonly hypervisor: boolean;
  /** For so long after its boot it leaves guests to owners that it has not heard since. @default 0 */
  readonly powerUpWaitMs?: number;
  /** It sends guests away by itself when it has too many. @default false */
  readonly balances?: boolean;
  /** A guest fails over when its store has been lost here, and reached by another host, for so long. @default never */
  readonly storeFailoverMs?: number;
  /** For tests: the longest that anything of a former guest is kept. @default a day */
  readonly retentionMs?: number;
}

/** A machine without timers, sockets or disks. One reading of both clocks per event. */
export interface Host {
  step(event: HostEvent, now: Now): void;
  /** Everything that has become ready since the last call; see `ready.ts` for the order. */
  takeReady(): Ready;
  /** What `berth status` and the planner ask; a snapshot, cheap, without effect. */
  view(now: Now): HostView;
  /** The view without its guests: what may be asked many times a second on a host with a thousand of them. */
  standing(now: Now): HostSummary;
  /** One guest of the view; undefined for one that nothing is known of. */
  guest(guest: GuestId): GuestView | undefined;
  /** Hosts and guests as the plan sees them now; without effect. */
  placementSnapshot(now: Now): PlacementSnapshot;
  /** Why this host would not take the guest live from its owner now; undefined when it would. */
  refusesArrival(guest: GuestId, from: HostId, now: Now): string | undefined;
  /** The newest word of every host about itself and its guests, this one's included; a copy for status, without effect. */
  gossipEntries(now: Now): readonly ReceivedEntry[];
}

/** A {@link HostView} without its guests. */
export type HostSummary = Omit<HostView, "guests">;

/** One piece of gossip, and how long ago this host learnt it. */
export interface ReceivedEntry {
  readonly entry: GossipEntry;
  /** Milliseconds of this host's boot-time clock; 0 for its own word. */
  readonly ageMs: number;
}

/** Where a guest stands on this host, in one word. */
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

/** One guest in a {@link HostView}. */
export interface GuestView {
  readonly guest: GuestId;
  readonly phase: GuestPhase;
  /** A durable claim of this host's present incarnation. Running also needs the lease. */
  readonly owned: boolean;
  /** Of an owned guest: the version of the state record that its claim names, and whether a majority has yet to confirm it. */
  readonly record?: { readonly version: StateVersion; readonly isPending: boolean };
  /** No record was made under this claim yet, and no start is under way that would make one: a paused copy is to be recorded as just started. */
  readonly needsRecord?: true;
  /** A copy from before this claim is here, and is about to be destroyed. */
  readonly hasStaleCopy?: true;
  /** The claim as far as this host knows. */
  readonly claim?: ClaimValue;
  /** Of an owned guest with `acquiresDisks`, until it has started: hosts that lost it without stopping it. */
  readonly formerOwners?: readonly HostId[];
  /** The incarnations in which they lost it. */
  readonly formerIncarnations?: readonly { readonly host: HostId; readonly inc: number }[];
  /** One sentence: why it is (not) here. */
  readonly reason: string;
  /** What keeps a guest that this host owns from running as policy wants; absent while nothing does, and where a single guest is asked for. */
  readonly trouble?: string;
  /** What the start of an owned guest waits for, such as another host's lock. */
  readonly startAwaits?: string;
  readonly isInGossipMode?: true;
  /** Who ordered the stop that is in force. */
  readonly stoppedBy?: string;
  /** Why the drain of this host leaves the guest here for now. */
  readonly drainWaits?: string;
  /** It runs here, and a store of it does not respond: which, and what becomes of the guest. */
  readonly storeLoss?: string;
  /** Runs in a row here that ended soon after their start, from the second on. */
  readonly crashes?: number;
  /** A copy is expected here. */
  readonly arrival?: { readonly from: HostId; readonly ticket: string };
}

/** A host's own view, for status, the planner and tests. */
export interface HostView {
  readonly config: Configuration;
  readonly inc: number;
  readonly life: number;
  /** What is left of the lease, 0 when none. */
  readonly leaseRemainingMs: number;
  /** The holds in force, where there are or were any. `isSettled`: a majority knows of them, and this host's lease is as long as they say. */
  readonly holds?: { readonly orders: readonly HoldOrder[]; readonly isSettled: boolean };
  /** Stops in force and lifted ones, where there are any. `isConfirmed`: a majority has reported the order from its disks. */
  readonly stops?: readonly (StopOrder & { readonly isConfirmed: boolean })[];
  /** After `restarting`, until the long leases that the restart needs are granted. */
  readonly preparesRestart?: true;
  /** While this host is being drained. */
  readonly drainTerms?: DrainTerms;
  readonly cordoned?: true;
  readonly votersHeard: number;
  readonly votersNeeded: number;
  readonly guests: readonly GuestView[];
  /** Present when this host answers as a voter. */
  readonly voter?: {
    readonly active: boolean;
    readonly liveHosts: number;
    readonly quarantineMs: number;
    readonly sealed: boolean;
    /** Absent from the snapshots of releases up to 0.2.0. */
    readonly registers?: number;
  };
}
