/**
 * A guest changes hosts while it runs (protocol, step 14).
 *
 * The destination names the guest's next run beforehand: the ticket. The copy travels and arrives paused. Only when the hypervisor has said that the move is
 * complete, and that the guest will never execute at the source again, the owner writes the ticket into its release. A claim that follows directly on that release goes on under the ticket's name,
 * and under no other name is the copy resumed.
 */
import type { GuestId, HostId } from "../types.ts";

/** What a destination hears of a move. */
export type ArrivalEvent =
  /** The owner offers the guest. Unless `Host.refusesArrival` has a reason, the guest's view has a ticket afterwards. */
  | { readonly kind: "arrival"; readonly guest: GuestId; readonly from: HostId; readonly pausedByHand?: boolean }
  /** Nothing travels any more. `failed`: the owner is known to keep the guest; else its word is waited for. */
  | { readonly kind: "arrival-over"; readonly guest: GuestId; readonly ticket: string; readonly failed: boolean };

/** A copy that is expected here. Moments are boot-time. */
export interface Arrival {
  readonly from: HostId;
  readonly ticket: string;
  /** The source's agent run at the offer. */
  readonly sourceLife: number | undefined;
  /** An operator had suspended it there, and that stands. */
  readonly pausedByHand: boolean;
  /** This host's incarnation when it gave the ticket. */
  readonly inc: number;
  /** Since when nothing travels; undefined before. */
  overMs: number | undefined;
  /** Why the copy will never be resumed, and since when. */
  dropped: { readonly why: string; readonly sinceMs: number } | undefined;
}

/** How the moves of an owned guest stand. It ends with the claim, or with the reason to leave. */
export interface Departure {
  /** An operator's wish. `boots`: where it cannot go live it is shut down and started there. */
  wish?: { readonly to: HostId | undefined; readonly boots: boolean } | undefined;
  /** It cannot go live. */
  boots?: true;
  /** When the move under way was last called off (boot-time). */
  cancelledMs?: number | undefined;
  /** Moves in a row that failed, why the last one did, and when the next may begin (boot-time). */
  failed?: { readonly count: number; readonly why: string; readonly againMs: number };
}

/** `live`: migrate only. `boot`: also shut down for a host that can start it. `down`: also shut down without one. */
export type DrainLimit = "live" | "boot" | "down";

/** A guest in neither list has the limit `boot`. */
export interface DrainTerms {
  readonly live: readonly GuestId[];
  readonly down: readonly GuestId[] | "all";
  /** When guests that have not migrated are to restart elsewhere; boot-time. The agent acts on it. */
  readonly bootAtMs?: number;
}

/** How long a complete copy is kept for a handover that is only slow: it takes several syncs on the source, the voters and the destination. */
export const slowHandoverMs = 30_000;
