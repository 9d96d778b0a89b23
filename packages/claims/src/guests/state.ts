/**
 * The state of one guest on this host, kept in memory only.
 *
 * Each module in `state/` declares one group of fields with its initial values, and has the only functions that change
 * them. It exports the group as read-only and keeps the writable type private, so an assignment elsewhere does not
 * compile. These modules do not import the controller's context: they record what happened, and their callers decide.
 */
import type { GuestId, HostId, PromisedGuest } from "../base/types.ts";
import { type ActionState, initialAction } from "./state/action.ts";
import { type ArrivalState, initialArrival } from "./state/arrival.ts";
import { type CandidacyState, initialCandidacy } from "./state/candidacy.ts";
import { type ClaimState, initialClaim } from "./state/claim.ts";
import { type ConditionsState, initialConditions } from "./state/conditions.ts";
import { type CountersState, initialCounters } from "./state/counters.ts";
import { type DepartureState, initialDeparture } from "./state/departure.ts";
import { type DependenciesState, initialDependencies } from "./state/dependencies.ts";
import { initialKnownClaim, type KnownClaimState } from "./state/known-claim.ts";
import { initialPhase, type PhaseState } from "./state/phase.ts";
import { initialPolicy, type PolicyState } from "./state/policy.ts";
import { initialProcess, type ProcessState } from "./state/process.ts";
import { noRuns, type RunHistory } from "./state/runs.ts";
import { initialStart, type StartState } from "./state/start.ts";
import { initialStoreLoss, type StoreLossState } from "./state/store-loss.ts";
import { initialVacancy, type VacancyState } from "./state/vacancy.ts";

export interface GuestState
  extends PolicyState,
    ProcessState,
    ActionState,
    ClaimState,
    KnownClaimState,
    CandidacyState,
    ConditionsState,
    StartState,
    DependenciesState,
    ArrivalState,
    DepartureState,
    VacancyState,
    StoreLossState,
    PhaseState,
    CountersState {
  readonly guest: GuestId;
  readonly runs: RunHistory;
}

export function newGuestState(guest: GuestId): GuestState {
  return {
    guest,
    runs: noRuns(),
    ...initialPolicy,
    ...initialProcess,
    ...initialAction,
    ...initialClaim,
    ...initialKnownClaim,
    ...initialCandidacy,
    ...initialConditions,
    ...initialStart,
    ...initialDependencies,
    ...initialArrival,
    ...initialDeparture,
    ...initialVacancy,
    ...initialStoreLoss,
    ...initialPhase,
    ...initialCounters,
  };
}

export function isActive(g: GuestState): boolean {
  return g.observed !== undefined && g.observed.state !== "off";
}

/** A guest whose state the hypervisor cannot tell is fenced like a running one, and nothing else is done to it. */
export function isUnknown(g: GuestState): boolean {
  return g.observed?.unknownReason !== undefined;
}

/** Fencing also takes a copy as running whose state is unknown, or that was first seen while it ended. */
export function isSeenExecuting(g: GuestState | undefined): boolean {
  return g?.observed?.state === "running" && !isUnknown(g) && g.observed.isShuttingDown !== true;
}

export function effectivePromise(g: GuestState): PromisedGuest | undefined {
  return g.promise ?? g.lastPromise;
}

export function whyDown({ stoppedBy }: PromisedGuest): string {
  return stoppedBy === undefined ? "policy wants it down" : `it is stopped by ${stoppedBy}`;
}

export function ownerOf(g: GuestState): { readonly host: HostId; readonly inc: number } | undefined {
  return g.known === undefined || g.known.owner === null ? undefined : { host: g.known.owner, inc: g.known.inc };
}
