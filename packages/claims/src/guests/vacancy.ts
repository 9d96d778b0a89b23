/** What is kept of a guest while it is any host's to take. */
import type { Place } from "../placement/plan.ts";
import type { HostId } from "../types.ts";

/** One guest that waits for a host. Moments are boot-time. */
export interface Vacancy {
  /** The claim that was known when it began to wait. */
  readonly epoch: number;
  /** From when on it may be claimed. */
  dueMs: number;
  /** No host has had it, so it is not missed. */
  readonly isFresh: boolean;
  planned?: Planned | undefined;
  /** Hosts that did not take it in their time, and until when they are left out. */
  readonly passed: Map<HostId, number>;
  /** When another host was heard to have taken it before this one had made its plan. */
  takenMs?: number | undefined;
}

/** Where the plan sends a guest, since when, and for how long that stands. */
export interface Planned extends Place {
  readonly sinceMs: number;
  readonly forMs: number;
  /** Shared by all guests that one plan has placed: when the last of them was seen taken, and by which hosts any were. */
  readonly progress?: { tookMs: number; readonly takers: Set<HostId> };
}

/** The plans that looks have asked for. */
export interface PlansWanted {
  /** When each host was last seen to take a guest that was left to it (boot-time). */
  readonly tookMs: Map<HostId, number>;
  /** For a guest that is missed. */
  isUrgent: boolean;
  /** For fresh guests, by their placement keys. */
  readonly fresh: Set<string>;
  /** When it is next seen whether those are still to wait (boot-time). */
  nextMs: number;
}
