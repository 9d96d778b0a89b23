import type { PinState } from "../formats/records.ts";

/** The decisions about pinned claims (protocol, step 23). They are part of `rules.ts`. */
export const pinRules = Object.freeze({
  /** A guest leaves the dead-man's list only once a majority has its pin, and returns before the pin is removed. */
  needsNoLease: (state: PinState | undefined): boolean => state === "chosen",
  /** A pin is removed only under a lease, so the dead-man stops the guest before the voters can fence its host. */
  mayUnpin: (isLeased: boolean): boolean => isLeased,
  /** A clone has its original's name and keys, so only the pin itself shows whose it is. */
  isOwnPin: (pin: string, machine: string): boolean => pin === machine,
  /** No other machine replaces or releases a pinned claim. */
  blocksClaim: (isPinnedElsewhere: boolean): boolean => isPinnedElsewhere,
  /** The UUID and the disks of a pinned guest stay its own, even after a fence. */
  keepsResources: (mayRun: boolean): boolean => mayRun,
  /** An operator's confirmation ends only the pins of the incarnations that it covers. */
  isEnded: (confirmedInc: number, inc: number): boolean => confirmedInc >= inc,
  /** A pinned guest outlives its host's incarnation, because no other machine can have run it. */
  survivesFence: (isPinned: boolean): boolean => isPinned,
  /** `reset-quorum` writes the pins that the survivors advertise, which the resetting voter may have missed. */
  keepsAtReset: (): boolean => true,
});
