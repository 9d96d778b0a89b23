/**
 * Live migration (protocol, step 14).
 *
 * The destination names the guest's next run in advance: the ticket. The copy arrives paused. The owner writes the
 * ticket into its release only once the hypervisor reports that the migration is complete and the guest will never
 * execute on the source again. A claim that directly follows that release takes the ticket as its run id, and the copy
 * is resumed under no other run id.
 */
import type { GuestId, HostId } from "./types.ts";

export type ArrivalEvent =
  /** The owner offers the guest. Unless `Host.refusesArrival` gives a reason, the guest's view then has a ticket. */
  | { readonly kind: "arrival"; readonly guest: GuestId; readonly from: HostId; readonly pausedByHand?: boolean }
  /** The transfer has ended. `failed`: the owner is known to keep the guest; otherwise its confirmation is awaited. */
  | { readonly kind: "arrival-over"; readonly guest: GuestId; readonly ticket: string; readonly failed: boolean };

/**
 * What a drain may do to a guest. `live`: only migrate it. `boot`: also shut it down if another host can start it.
 * `down`: also shut it down without such a host.
 */
export type DrainLimit = "live" | "boot" | "down";

/** The limits of a drain, stored with it. A guest in neither list has the limit `boot`. */
export interface DrainTerms {
  readonly live: readonly GuestId[];
  readonly down: readonly GuestId[] | "all";
  /** When (boot time) guests that have not migrated are restarted elsewhere. The agent enforces it. */
  readonly bootAtMs?: number;
}

/** How long a complete copy waits for a slow handover, which takes several syncs on source, voters and destination. */
export const slowHandoverMs = 30_000;
