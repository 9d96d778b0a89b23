/**
 * Orders claims across `reset-quorum` (protocol, step 26). A reset may lose any claim, so the registers cannot say which
 * epochs are in use. The configuration's number can: every release stores it, and no voter change lowers it.
 */
import type { Configuration } from "./types.ts";

/** Upper bound on the changes of one guest's ownership under one configuration. */
const epochsPerConfiguration = 1_000_000;
/** A reset skips past this number, so that all later configurations show that the fleet has had one. */
const resetNumberMin = 1_000;
/** Keeps ballots, fences and epochs, which grow with the configuration's number, exact whatever the clock says. */
const lostNumberMax = 1_000_000;
const startOf2025Ms = 1_735_689_600_000;
/** The clock orders resets that know nothing of each other, if they are this far apart. */
export const resetPeriodMs = 15 * 60_000;

export interface FleetAge {
  /** The number of the member list. */
  readonly memberList: number;
  readonly wallClockMs: number;
}

/**
 * Returns the number of the configuration that a reset creates. The lost hosts may know later configurations than
 * `known`, including those of other resets. The number allows four for each member list, and one for each period.
 */
export function numberAfterReset(known: number, age: FleetAge = { memberList: 0, wallClockMs: 0 }): number {
  const periods = Math.max(0, Math.floor((age.wallClockMs - startOf2025Ms) / resetPeriodMs));
  return Math.max(known, Math.min(resetNumberMin + 4 * age.memberList + periods, lostNumberMax)) + 1;
}

/**
 * Returns the epoch that claims under this configuration exceed, which is 0 in a fleet that has never been reset.
 * Releases up to 0.4.0 skip no numbers, so their reset shows only until the next voter change.
 */
export function epochFloor({ number, reset }: Pick<Configuration, "number" | "reset">): number {
  return reset !== undefined || number > resetNumberMin ? number * epochsPerConfiguration : 0;
}

/** Whether a claim of this epoch was made without any sign of an earlier one. */
export function isFirstEpoch(epoch: number): boolean {
  return epoch % epochsPerConfiguration === 1;
}
