import type { Unfenced } from "../claimant/unfenced.ts";
import type { LockedDisk, StartAwaits } from "../events.ts";
import type { GuestPhase } from "../host.ts";
import type { Arrival, Departure } from "../move/move-state.ts";
import type { Action, FeedGuest } from "../ready.ts";
import type { ClaimValue, GuestId, GuestObservation, HostId, PromisedGuest } from "../types.ts";
import { type Claim, free } from "./claim.ts";
import { noRuns, type Runs } from "./run-history.ts";
import type { StoreLoss } from "./store-loss.ts";
import type { Vacancy } from "./vacancy.ts";

/** The operations that a host performs for only a limited number of guests at a time. */
export type BatchKind = "claiming" | "starting";

/** One guest's contribution to the `LocalState` counters of the same names. */
export type Counted = Readonly<Record<"load" | "memoryPendingKib" | "memoryPromisedKib" | BatchKind, number>>;

/** Kept in memory only. */
export interface GuestState {
  readonly guest: GuestId;
  /** Absent once policy no longer promises the guest. `lastPromise` keeps it while the guest is owned. */
  promise: PromisedGuest | undefined;
  lastPromise: PromisedGuest | undefined;
  /** Absent before this agent run's first observation, and while the guest is off. */
  observed: GuestObservation | undefined;
  claim: Claim;
  /** The newest known claim, from gossip or from the register. */
  known: ClaimValue | undefined;
  knownSinceMs: number;
  /** In gossip mode: since when another host's copy has outranked the one that runs here. */
  outrankedSinceMs: number | undefined;
  /** When the guest was removed from policy (boot time). */
  droppedMs: number;
  counted: Counted;
  /** The earliest time (boot time) for the next proposal. */
  nextTryMs: number;
  nextRefreshMs: number;
  /** The claim names a state version that no majority is known to have yet. */
  isVersionPending: boolean;
  /** According to the last state record under this claim, no other host has a current replica. */
  hasSoleReplica: boolean;
  /** When (boot time) the register was last read because the named owner does not advertise its claim. */
  lastVerifiedMs: number;
  /** When (boot time) a claim was last proposed because the owner had gone silent. */
  silenceAskedMs: number;
  /** The action in progress. Only a forced suspend or destroy may overtake it. */
  action: Action | undefined;
  actionSinceMs: number;
  /** An action has ended, and no other begins until an observation shows its effect. */
  awaitsObservation: boolean;
  /** The forced action that was issued, and when (boot time) to repeat it. */
  forced: { readonly kind: "suspend" | "destroy"; readonly againMs: number } | undefined;
  resumeInFlight: boolean;
  /** The id of the resume in flight, if no other can be. If that resume never began, none is in flight. */
  onlyResume: number | undefined;
  /** The copy has executed, or was found here, so it has memory that can become stale. */
  hasRun: boolean;
  /** The guest is promised here for the first time. If it is already running, it predates Berth. */
  isNew: boolean;
  vacancy: Vacancy | undefined;
  /** The guest's planned destination, and until when (boot time) that plan is valid. */
  plannedDestination: { readonly host: HostId | undefined; readonly untilMs: number } | undefined;
  /** The last attempt showed that the guest cannot migrate live. */
  isImmovable: boolean;
  /** Set while the start waits for dependencies (`start-order.ts`): since when, and which of them have begun to run. */
  startWait: { sinceMs: number; readonly begun: Set<GuestId>; isOver: boolean } | undefined;
  /** The boot stage that is advertised to dependent guests until this guest is up. */
  stage: "waits" | "booting" | undefined;
  arrival: Arrival | undefined;
  departure: Departure | undefined;
  /** Why the drain of this host has not moved the guest yet. */
  drainWaits: string | undefined;
  /** A pending request to release the guest, for example from an operator or a drain. */
  release:
    | {
        readonly to: HostId | undefined;
        readonly why?: string;
        readonly word?: string;
        readonly mayStrand?: true;
        readonly byDrain?: true;
      }
    | undefined;
  claimRequested: boolean;
  stoppingSinceMs: number | undefined;
  isolatedSinceMs: number | undefined;
  startFailures: number;
  /** Why the last start on this host failed; cleared by a successful start. */
  startProblem: string | undefined;
  /** What the start waits for, if another host would have to wait too. */
  awaits: StartAwaits | undefined;
  lockedDisk: LockedDisk | undefined;
  takenFrom: HostId | undefined;
  /**
   * Former owners that the claim no longer names because they are fenced or off. Their locks may remain until the guest
   * has run here.
   */
  fencedOwners: readonly Unfenced[];
  storeLoss: StoreLoss | undefined;
  readonly runs: Runs;
  /** The number of consecutive suspends, resumes and destroys that failed without an observed change. */
  failures: number;
  /** When the last action failed (boot time). */
  failedMs: number;
  /**
   * The guest's entry in the dead-man's file of an earlier agent run in this boot. Such a guest is Berth's own and is
   * never adopted.
   */
  earlierFeedEntry: FeedGuest | undefined;
  /** Until when (boot time) this host leaves the guest to others, after failing to start it or releasing it. */
  avoidUntilMs: number;
  /** Since when (boot time) the guest has had no promise, claim, process or pending work. */
  quietSinceMs: number | undefined;
  phase: GuestPhase;
  reason: string;
}

const nothingCounted: Counted = { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0, claiming: 0, starting: 0 };

export function newGuestState(guest: GuestId): GuestState {
  return {
    guest,
    promise: undefined,
    lastPromise: undefined,
    observed: undefined,
    claim: free,
    known: undefined,
    knownSinceMs: 0,
    outrankedSinceMs: undefined,
    droppedMs: 0,
    counted: nothingCounted,
    nextTryMs: 0,
    nextRefreshMs: 0,
    isVersionPending: false,
    hasSoleReplica: false,
    lastVerifiedMs: 0,
    silenceAskedMs: 0,
    action: undefined,
    actionSinceMs: 0,
    awaitsObservation: false,
    forced: undefined,
    resumeInFlight: false,
    onlyResume: undefined,
    hasRun: false,
    isNew: false,
    vacancy: undefined,
    plannedDestination: undefined,
    isImmovable: false,
    startWait: undefined,
    stage: undefined,
    arrival: undefined,
    departure: undefined,
    drainWaits: undefined,
    release: undefined,
    claimRequested: false,
    stoppingSinceMs: undefined,
    isolatedSinceMs: undefined,
    startFailures: 0,
    startProblem: undefined,
    awaits: undefined,
    lockedDisk: undefined,
    takenFrom: undefined,
    fencedOwners: [],
    storeLoss: undefined,
    runs: noRuns(),
    failures: 0,
    failedMs: Number.NEGATIVE_INFINITY,
    earlierFeedEntry: undefined,
    avoidUntilMs: 0,
    quietSinceMs: undefined,
    phase: "idle",
    reason: "its state is not known yet",
  };
}

export function isActive(g: GuestState): boolean {
  return g.observed !== undefined && g.observed.state !== "off";
}

/** A guest whose state the hypervisor cannot tell is fenced like a running one, and nothing else is done to it. */
export function isUnknown(g: GuestState): boolean {
  return g.observed?.unknownReason !== undefined;
}

export function effectivePromise(g: GuestState): PromisedGuest | undefined {
  return g.promise ?? g.lastPromise;
}

export function whyDown({ stoppedBy }: PromisedGuest): string {
  return stoppedBy === undefined ? "policy wants it down" : `it is stopped by ${stoppedBy}`;
}

export function setPhase(g: GuestState, phase: GuestPhase, reason: string): void {
  g.phase = phase;
  g.reason = reason;
}

export function ownerOf(g: GuestState): { readonly host: HostId; readonly inc: number } | undefined {
  return g.known === undefined || g.known.owner === null ? undefined : { host: g.known.owner, inc: g.known.inc };
}

export function guestKey(guest: GuestId): string {
  return `guest/${guest}`;
}
