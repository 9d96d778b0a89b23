import type { Placement } from "../placement/plan.ts";
import type { HostId } from "../types.ts";

/** A guest that needs a host. Times are boot time. */
export interface Vacancy {
  /** The epoch that was known when the guest began to wait. */
  readonly epoch: number;
  dueMs: number;
  /** No host has had the guest, so waiting causes no outage. */
  readonly isFresh: boolean;
  planned?: Planned | undefined;
  /** The hosts that did not claim the guest in time, and until when each is excluded. */
  readonly excluded: Map<HostId, number>;
  /** When this host learned that another host had claimed the guest before this host had planned it. */
  takenMs?: number | undefined;
}

/** A guest's planned host, when it was planned, and for how long the plan is valid. */
export interface Planned extends Placement {
  readonly sinceMs: number;
  readonly forMs: number;
  /** Shared by all guests of one plan: when one of them was last seen claimed, and which hosts claimed any. */
  readonly progress?: { tookMs: number; readonly takers: Set<HostId> };
}

export interface PlanRequests {
  /** When (boot time) each host was last seen to claim a guest that was planned for it. */
  readonly tookMs: Map<HostId, number>;
  /** A guest that had an owner needs a plan immediately. */
  isUrgent: boolean;
  /** The placement keys of never-claimed guests that wait for a plan. */
  readonly fresh: Set<string>;
  /** When (boot time) to check next whether those guests must still wait. */
  nextMs: number;
}
