/** Merges the state of two voters: the higher ballot, the newer incarnation and every fence are kept. */
import { compareBallots, noBallot } from "../base/ballot.ts";
import type { KnownHost, Register } from "../base/types.ts";

export function mergeHost(a: KnownHost | undefined, b: KnownHost): KnownHost {
  if (a === undefined) return b;
  const newer = a.inc > b.inc || (a.inc === b.inc && a.nonce !== "") ? a : b;
  return { inc: newer.inc, nonce: newer.nonce, fenced: Math.max(a.fenced, b.fenced) };
}

/** Merges two acceptor states of a register: the highest promise, and the value of the highest accepted ballot. */
export function mergeRegister(a: Register | undefined, b: Register): Register {
  if (a === undefined) return b;
  const promised = compareBallots(a.promised, b.promised) >= 0 ? a.promised : b.promised;
  const accepted = compareBallots(a.acceptedBallot ?? noBallot, b.acceptedBallot ?? noBallot) >= 0 ? a : b;
  if (accepted.acceptedBallot === undefined || accepted.value === undefined) return { promised };
  return { promised, acceptedBallot: accepted.acceptedBallot, value: accepted.value };
}

/** Whether merging `other` would change `own`. */
export function addsTo(own: Register | undefined, other: Register): boolean {
  if (own === undefined || compareBallots(other.promised, own.promised) > 0) return true;
  return compareBallots(other.acceptedBallot ?? noBallot, own.acceptedBallot ?? noBallot) > 0;
}
