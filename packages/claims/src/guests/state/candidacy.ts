/** When this host may, and when it must, propose a claim of the guest. */

interface Fields {
  /** The earliest time (boot time) for the next proposal. */
  nextTryMs: number;
  claimRequested: boolean;
  /** Until when (boot time) this host leaves the guest to others, after failing to start it or releasing it. */
  avoidUntilMs: number;
}

export type CandidacyState = Readonly<Fields>;

export const initialCandidacy: CandidacyState = {
  nextTryMs: 0,
  claimRequested: false,
  avoidUntilMs: 0,
};

export function delayProposal(g: Fields, untilMs: number): void {
  g.nextTryMs = untilMs;
}

export function allowProposal(g: Fields): void {
  g.nextTryMs = 0;
}

export function requestClaim(g: Fields): void {
  g.claimRequested = true;
}

export function endClaimRequest(g: Fields): void {
  g.claimRequested = false;
}

export function avoidAfterFailure(g: Fields, untilMs: number): void {
  g.avoidUntilMs = untilMs;
}

export function avoidAfterRelease(g: Fields, untilMs: number): void {
  g.claimRequested = false;
  g.avoidUntilMs = Math.max(g.avoidUntilMs, untilMs);
}

export function endAvoidance(g: Fields): void {
  g.avoidUntilMs = 0;
}
