import type { GuestView, PromisedGuest, StateVersion } from "@berth/claims";

/**
 * Whether a guest has never executed, however often it was claimed. A start is recorded at a quorum before the first
 * instruction, except in gossip mode and by releases that are older than the tag of `berth new`. Only the owner has
 * certainly read the register; on other hosts the answer is a forecast.
 */
export function hasNeverRun(
  promised: Pick<PromisedGuest, "mode" | "hasNoEarlierCopy"> | undefined,
  view: Pick<GuestView, "record" | "requiredRecord"> | undefined,
  held: StateVersion | undefined,
): boolean {
  const isAlwaysRecorded = promised?.hasNoEarlierCopy === true && promised.mode === "quorum";
  return isAlwaysRecorded && (held ?? view?.record ?? view?.requiredRecord) === undefined;
}
