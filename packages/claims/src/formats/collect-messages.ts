/** The messages with which the registers of former guests are deleted (protocol, step 18). */
import type { Ballot, ClaimValue, GuestId } from "../base/types.ts";

/**
 * The steps, in order. `check` and `confirm` go to every member and change no register; the others go to every voter.
 *
 * - `check`: confirm that no state of these guests is left.
 * - `promise`: like PREPARE.
 * - `confirm`: check again, with the highest accepted values, once no older ballot can be accepted.
 * - `erase`: like ACCEPT, with the tombstone.
 * - `clear`: drop the tombstone and keep the promise.
 * - `delete`: move the promise into the voter's floor.
 */
export const collectSteps = ["check", "promise", "confirm", "erase", "clear", "delete"] as const;
export type CollectStep = (typeof collectSteps)[number];

export function isForMembers(step: CollectStep): step is "check" | "confirm" {
  return step === "check" || step === "confirm";
}

/** Reads exactly like a register that was never written, in every release. */
export const tombstone: ClaimValue = { owner: null, inc: 0, epoch: 0, runId: "" };

/** With the longest names and values, a message stays below the 64 KiB of a frame. */
export const registersPerRound = 48;

export interface CollectEntry {
  readonly guest: GuestId;
  readonly acceptedBallot?: Ballot;
  readonly value?: ClaimValue;
}

interface Round {
  readonly fleet: string;
  readonly cfg: number;
  /** The collector's agent run. */
  readonly life: number;
  readonly ballot: Ballot;
  readonly step: CollectStep;
  readonly registers: readonly CollectEntry[];
}

export interface Collect extends Round {
  readonly kind: "collect";
  /** A hash of the members that the collector asks. A host that knows other members does not answer. */
  readonly members: number;
}

/** Lists the registers for which the step succeeded. */
export interface CollectReply extends Round {
  readonly kind: "collect-reply";
}
