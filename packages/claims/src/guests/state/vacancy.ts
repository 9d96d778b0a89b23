import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import type { Placement } from "../../placement/plan.ts";
import type { KnownClaimState } from "./known-claim.ts";
import type { PolicyState } from "./policy.ts";

/** Guests freed or claimed within this time belong to one plan, because hosts plan at slightly different times. */
export const batchWindowMs = 2_000;

/** A guest that needs a host. Times are boot time. */
interface MutableVacancy {
  /** The epoch that was known when the guest began to wait. */
  readonly epoch: number;
  dueMs: number;
  /** No host has had the guest, so waiting causes no outage. */
  readonly isFresh: boolean;
  planned?: Planned | undefined;
  /** The hosts that did not claim the guest in time, and until when each is excluded. */
  excluded: ReadonlyMap<HostId, number>;
  /** When this host learned that another host had claimed the guest before this host had planned it. */
  takenMs?: number | undefined;
}

export type Vacancy = Readonly<MutableVacancy>;

/** A guest's planned host, when it was planned, and for how long the plan is valid. */
interface Planned extends Placement {
  readonly sinceMs: number;
  readonly forMs: number;
  readonly progress?: Readonly<Progress>;
}

/** Shared by all guests of one plan: when one of them was last seen claimed, and which hosts claimed any. */
interface Progress {
  tookMs: number;
  takers: ReadonlySet<HostId>;
}

export interface PlanRequests {
  /** When (boot time) each host was last seen to claim a guest that was planned for it. */
  readonly tookMs: Map<HostId, number>;
  /** How much longer a plan stays valid, because slow voters delay the claims of the other hosts too. */
  claimMs: number;
  /** A guest that had an owner needs a plan immediately. */
  isUrgent: boolean;
  /** The placement keys of never-claimed guests that wait for a plan. */
  readonly fresh: Set<string>;
  /** When (boot time) to check next whether those guests must still wait. */
  nextMs: number;
}

interface Fields {
  vacancy: Vacancy | undefined;
}

export type VacancyState = Readonly<Fields>;

export const initialVacancy: VacancyState = {
  vacancy: undefined,
};

/** Applies even if this host cannot run the guest, because all hosts must plan the same guests. */
export function noteVacant(g: Fields & KnownClaimState & PolicyState, dueMs: number): Vacancy {
  const { epoch = 0, owner = null, next } = g.known ?? {};
  if (g.vacancy?.epoch !== epoch)
    g.vacancy = {
      epoch,
      dueMs,
      isFresh: owner === null && next === undefined && g.promise?.mode !== "gossip",
      excluded: new Map(),
    };
  const vacancy: MutableVacancy = g.vacancy;
  vacancy.dueMs = dueMs;
  vacancy.takenMs = undefined;
  return vacancy;
}

/**
 * Records that the guest no longer needs a host. If a faster host claimed it before this host planned, it stays in the
 * next plan, which would otherwise differ from the other hosts' plans.
 */
export function fillVacancy(g: Fields & KnownClaimState, plans: PlanRequests, now: Now): void {
  const vacancy: MutableVacancy | undefined = g.vacancy;
  if (vacancy === undefined) return;
  vacancy.takenMs ??= now.bootMs;
  const owner = g.known?.owner;
  if (typeof owner === "string") noteProgress(plans, vacancy, owner, now);
  const isTaken = vacancy.planned === undefined && (g.known?.epoch ?? 0) > vacancy.epoch;
  if (!isTaken || now.bootMs - vacancy.takenMs > batchWindowMs) g.vacancy = undefined;
}

function noteProgress(plans: PlanRequests, vacancy: MutableVacancy, owner: HostId, now: Now): void {
  const { host, forMs = 0 } = vacancy.planned ?? {};
  const progress: Progress | undefined = vacancy.planned?.progress;
  if (owner === host) plans.tookMs.set(owner, now.bootMs);
  if (progress === undefined) return;
  // A claim this close to the plan's expiry belongs to the next plan, which that host computed slightly earlier.
  if (validUntilMs(plans, vacancy) - now.bootMs < forMs / 10) vacancy.planned = undefined;
  else {
    progress.tookMs = now.bootMs;
    if (!progress.takers.has(owner)) progress.takers = new Set(progress.takers).add(owner);
  }
}

export function validUntilMs(plans: PlanRequests, { planned, dueMs }: Vacancy): number {
  if (planned === undefined) return 0;
  const tookMs = planned.progress?.tookMs ?? plans.tookMs.get(planned.host ?? "") ?? 0;
  return Math.max(planned.sinceMs, dueMs, tookMs) + planned.forMs + (planned.host === null ? 0 : plans.claimMs);
}

export function endVacancy(g: Fields): void {
  g.vacancy = undefined;
}

export function assignPlan(vacancy: MutableVacancy, planned: Planned): void {
  vacancy.planned = planned;
}

export function discardPlan(vacancy: MutableVacancy): void {
  vacancy.planned = undefined;
}

export function excludeHost(vacancy: MutableVacancy, host: HostId, untilMs: number): void {
  vacancy.excluded = new Map(vacancy.excluded).set(host, untilMs);
}
