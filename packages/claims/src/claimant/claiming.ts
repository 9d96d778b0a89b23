import type { Now } from "../base/time.ts";
import type { Ballot, GuestId } from "../base/types.ts";
import type { Attempt } from "./attempt.ts";
import type { ClaimantDependencies } from "./dependencies.ts";
import type { Fences } from "./fences.ts";
import type { LateAccepts } from "./late-accepts.ts";
import type { Ended, Proposal, SideIntent } from "./proposal.ts";
import type { TakenDisks } from "./taken-disks.ts";

export interface Claiming {
  readonly deps: ClaimantDependencies;
  readonly takenDisks: TakenDisks;
  readonly fences: Fences;
  readonly lateAccepts: LateAccepts;
  readonly attempts: ReadonlyMap<string, Attempt>;
  sawBallot(ballot: Ballot): void;
  newRunName(): string;
  isProposing(guest: GuestId): boolean;
  /** Reads another guest's register under the same ballot. */
  readRegister(attempt: Attempt, guest: GuestId, intent: SideIntent): void;
  endRead(attempt: Attempt, read: Proposal): void;
  finish(attempt: Attempt, done: Proposal, outcome: Ended): void;
  fail(attempt: Attempt, failed: Proposal, reason: string, now: Now): void;
}
