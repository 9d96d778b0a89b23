/** What this host keeps of one guest: policy, what runs, what it owns, and what it is doing about it. */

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

/** What a host does for only so many guests at a time. */
export type BatchKind = "claiming" | "starting";

/** What one guest adds to {@link Circumstances} of the same names. */
export type Counted = Readonly<Record<"load" | "memoryPendingKib" | "memoryPromisedKib" | BatchKind, number>>;

/** One guest, as this host sees it now. */
export interface GuestState {
  readonly guest: GuestId;
  /** Absent once policy no longer promises it; the last one is kept in `lastPromise` while it is owned. */
  promise: PromisedGuest | undefined;
  lastPromise: PromisedGuest | undefined;
  /** Absent before the first observation of this life and while it is off. */
  observed: GuestObservation | undefined;
  claim: Claim;
  /** The newest claim heard of, by gossip or from the registers. */
  known: ClaimValue | undefined;
  knownSinceMs: number;
  /** In gossip mode: since when another host's copy has outranked the one that runs here. */
  outrankedSinceMs: number | undefined;
  /** Since when policy does not promise it any more (boot-time). */
  droppedMs: number;
  /** What it adds to the load of this host, as last counted (`load.ts`). */
  counted: Counted;
  /** Not before this moment (boot-time) the registers are asked again. */
  nextTryMs: number;
  nextRefreshMs: number;
  /** The claim names a state version that no majority is known to have yet. */
  isVersionPending: boolean;
  /** By the last record made under this claim. */
  hasSoleReplica: boolean;
  /** When the registers were last asked about an owner that does not confirm its claim (boot-time). */
  doubtedMs: number;
  /** When the voters were last asked for a claim because its owner was not heard of any more (boot-time). */
  silenceAskedMs: number;
  /** The one act under way, and the force that may overtake it. */
  act: Action | undefined;
  actSinceMs: number;
  /** An act ended; nothing is begun before the next observation shows what it did. */
  awaitsObservation: boolean;
  /** Force that was ordered, and from when on (boot-time) it is ordered again. */
  forced: { readonly kind: "suspend" | "destroy"; readonly againMs: number } | undefined;
  resumeInFlight: boolean;
  /** The act that is in flight, when it is the only one that can be: if it was never begun, none is. */
  onlyResume: number | undefined;
  /** The copy has executed, or was found here: it has a memory that can grow old. */
  hasRun: boolean;
  /** Promised for the first time ever: if it runs already, it is production from before Berth. */
  isNew: boolean;
  vacancy: Vacancy | undefined;
  /** Where the plan sends it from here, and until when (boot-time) that stands. */
  plannedDestination: { readonly host: HostId | undefined; readonly untilMs: number } | undefined;
  /** Its last move could not be live. */
  isImmovable: boolean;
  /** Its start waits for other guests (`start-order.ts`): since when, and which of them have begun to run. */
  startWait: { sinceMs: number; readonly begun: Set<GuestId>; isOver: boolean } | undefined;
  /** What those that wait for it are told while it is not up. */
  stage: "waits" | "booting" | undefined;
  arrival: Arrival | undefined;
  departure: Departure | undefined;
  /** Why the drain of this host leaves it here for now. */
  drainWaits: string | undefined;
  /** An operator's or a drain's wish to give the guest up. */
  release:
    | {
        readonly to: HostId | undefined;
        readonly why?: string;
        readonly word?: string;
        readonly mayStrand?: true;
        readonly byDrain?: true;
      }
    | undefined;
  /** An operator's wish to have it here. */
  claimRequested: boolean;
  stoppingSinceMs: number | undefined;
  isolatedSinceMs: number | undefined;
  startFailures: number;
  /** Why its last start here failed, until one succeeds. */
  startProblem: string | undefined;
  /** Its start waits for something that no host can hurry. */
  awaits: StartAwaits | undefined;
  lockedDisk: LockedDisk | undefined;
  /** The host that had it before this one. */
  takenFrom: HostId | undefined;
  /** Former owners that the claim no longer names because they are fenced or off. Their locks may remain until the guest has run here. */
  fencedOwners: readonly Unfenced[];
  /** It runs here, and a store of it does not respond. */
  storeLoss: StoreLoss | undefined;
  readonly runs: Runs;
  /** Suspends, resumes and destroys that failed in a row, without any change to be seen. */
  failures: number;
  /** When the last act failed (boot-time). */
  failedMs: number;
  /** An earlier life of this boot had it on the dead-man's list: Berth's own, never production from before Berth. */
  earlier: FeedGuest | undefined;
  /** This host failed to start it and leaves it to others until then (boot-time). */
  avoidUntilMs: number;
  /** Since when (boot-time) nothing has been promised, owned, seen or under way; undefined while something is. */
  quietSinceMs: number | undefined;
  phase: GuestPhase;
  reason: string;
}

const nothingCounted: Counted = { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0, claiming: 0, starting: 0 };

/** A guest of which nothing is known yet. */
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
    doubtedMs: 0,
    silenceAskedMs: 0,
    act: undefined,
    actSinceMs: 0,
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
    earlier: undefined,
    avoidUntilMs: 0,
    quietSinceMs: undefined,
    phase: "idle",
    reason: "its state is not known yet",
  };
}

/** The hypervisor has a process for it. */
export function isActive(g: GuestState): boolean {
  return g.observed !== undefined && g.observed.state !== "off";
}

/** It may be running, and it may be dead: it is fenced like a running guest, and nothing else is done to it. */
export function isUnknown(g: GuestState): boolean {
  return g.observed?.unknownReason !== undefined;
}

/** The promise that governs it: the present one, or the last one of a guest that is still owned. */
export function effectivePromise(g: GuestState): PromisedGuest | undefined {
  return g.promise ?? g.lastPromise;
}

/** Why a guest is wanted down. */
export function whyDown({ stoppedBy }: PromisedGuest): string {
  return stoppedBy === undefined ? "policy wants it down" : `it is stopped by ${stoppedBy}`;
}

/** Where the guest stands, in one word and one sentence. */
export function setPhase(g: GuestState, phase: GuestPhase, reason: string): void {
  g.phase = phase;
  g.reason = reason;
}

/** The host that is believed to own the guest, when there is one. */
export function ownerOf(g: GuestState): { readonly host: HostId; readonly inc: number } | undefined {
  return g.known === undefined || g.known.owner === null ? undefined : { host: g.known.owner, inc: g.known.inc };
}

/** Gossip key of a guest. */
export function guestKey(guest: GuestId): string {
  return `guest/${guest}`;
}
