import type { Now } from "../time.ts";
import type { Ballot, GuestId } from "../words.ts";
import type { Attempt } from "./attempt.ts";
import type { Fences } from "./fences.ts";
import type { LateAccepts } from "./late-accepts.ts";
import type { ClaimantParts } from "./parts.ts";
import type { Ended, SideIntent, Try } from "./try.ts";

/** What the handlers of the single answers need of the claimant. */
export interface Claiming {
  readonly parts: ClaimantParts;
  readonly fences: Fences;
  readonly lateAccepts: LateAccepts;
  readonly attempts: ReadonlyMap<string, Attempt>;
  sawBallot(ballot: Ballot): void;
  newRunId(): string;
  isTrying(guest: GuestId): boolean;
  /** Looks at another guest's register, in the same ballot. */
  look(attempt: Attempt, guest: GuestId, intent: SideIntent): void;
  endLook(attempt: Attempt, look: Try): void;
  finish(attempt: Attempt, done: Try, outcome: Ended): void;
  fail(attempt: Attempt, failed: Try, reason: string, now: Now): void;
}
