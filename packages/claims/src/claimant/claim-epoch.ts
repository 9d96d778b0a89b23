import { isFirstEpoch } from "../base/epochs.ts";
import type { ClaimantDependencies } from "./dependencies.ts";

/**
 * Returns the epoch of a new claim. Only a first claim gets the epoch that directly follows a floor.
 * @param highest the highest epoch that the guest is known to have had, or 0
 */
export function claimEpoch(
  { rules, membership }: Pick<ClaimantDependencies, "rules" | "membership">,
  highest: number,
): number {
  const epoch = rules.nextEpoch(Math.max(highest, rules.epochFloor(membership.config)));
  return highest > 0 && isFirstEpoch(epoch) ? epoch + 1 : epoch;
}
