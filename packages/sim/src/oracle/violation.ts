/**
 * A broken promise, seen from outside. Codes are stable; the text says what the oracle saw.
 */
export type ViolationCode =
  /** Two copies of one quorum guest executed at the same time. */
  | "TWO_COPIES"
  /** A copy executed on a host that is not the chosen owner of the guest. */
  | "RUN_WITHOUT_CLAIM"
  /** A write of one run of a guest reached its disk after a later run had written. */
  | "LATE_WRITE"
  /** A copy that came by a move executed although its source had run on since. */
  | "STALE_MEMORY"
  /** A guest executed on other data than it last wrote, outside the stated window. */
  | "STALE_DATA"
  /** A guest used a replica that lacks an acknowledged write, or the last replica with one was overwritten. */
  | "LOST_WRITE"
  /** A host claimed a guest, or fenced another host, although it had found that it cannot start the guest. */
  | "CLAIMED_UNREADY"
  /** Two guests of different names wrote on one disk at the same time. */
  | "TWO_WRITERS"
  /** A copy executed later than the host's last majority-acknowledged renewal allows. */
  | "RUN_PAST_DEADLINE"
  /** Two different values were chosen for one ballot, or a chosen value was replaced without being seen. */
  | "CLAIM_FORKED"
  /** A chosen claim had a lower epoch than one chosen before it. */
  | "EPOCH_FELL"
  /** A register was erased although an owner, memory or data depended on it. */
  | "COLLECTED_EARLY"
  /** A voter took a ballot below the one under which it had erased the register. */
  | "PROMISE_BROKEN"
  /** A voter reported a value from before the register was deleted. */
  | "CLAIM_RESURRECTED"
  /** A voter granted a lease to an incarnation that its own disk says is fenced. */
  | "FENCED_GRANTED"
  /** An incarnation was fenced by a majority while its lease could still be in force at the holder. */
  | "FENCED_ALIVE"
  /** Berth ended a guest although it was not told to and no other host can run it. */
  | "ENDED_WITHOUT_CAUSE"
  /** Berth paused a guest, or left it paused, although its host can reach a quorum. */
  | "PAUSED_WITHOUT_CAUSE"
  /** Claims are written in an endless loop. */
  | "LIVELOCK"
  /** The faults are over, the bound has passed, and the fleet is not whole. */
  | "NOT_RECOVERED"
  /** A host is lost or cut off, and D_A and ten seconds later a guest does not run where it could. */
  | "NOT_IN_TIME"
  /** The core threw: a bug is an assertion and a crash. */
  | "CORE_THREW";

/** A broken promise, when and how. */
export interface Violation {
  readonly code: ViolationCode;
  readonly atMs: number;
  readonly text: string;
}
