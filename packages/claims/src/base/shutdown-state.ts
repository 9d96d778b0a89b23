import type { ShutdownStage } from "../formats/host-adverts.ts";
import type { GuestId, HostId } from "./types.ts";

/** Times are boot time. */
export interface ShutdownState {
  readonly sinceMs: number;
  readonly isFleetWide: boolean;
  /** Guests that still run at this time are destroyed. Infinity if each guest gets its configured time. */
  readonly deadlineMs: number;
  /** The guests that start after each guest, and so stop before it. */
  readonly dependents: ReadonlyMap<GuestId, readonly GuestId[]>;
  /** The length of the longest chain of dependencies. */
  readonly levels: number;
  stage: ShutdownStage;
}

/** Part of the agent's snapshot, so the field names are fixed. */
export interface ShutdownView {
  /** Absent if only this host is powering off. */
  readonly fleet?: { readonly powersOff: boolean; readonly remainingMs?: number };
  readonly isPoweringOff: boolean;
  /** This host's guests that are not yet off, or whose last state the voters do not have yet. */
  readonly guests: readonly GuestId[];
  /** The other hosts that this one waits for. */
  readonly hosts: readonly HostId[];
  /** The host may power off. Any `guests` are then those that could not be shut down. */
  readonly isComplete: boolean;
}
