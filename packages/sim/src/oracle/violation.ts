/** The kinds of violations that the oracle reports. The codes are stable. */
export type ViolationCode =
  /** Two copies of one quorum guest executed at the same time. */
  | "TWO_COPIES"
  /** A copy executed on a host that is not the chosen owner of the guest. */
  | "RUN_WITHOUT_CLAIM"
  /** A claim was chosen while the previous owner was not fenced and had not released the guest. */
  | "RIVAL_CLAIM"
  /** A write from one run of a guest reached its disk after a later run had written. */
  | "LATE_WRITE"
  /** A migrated copy executed although its source had run again after the memory was copied. */
  | "STALE_MEMORY"
  /** A guest executed on data other than it last wrote, outside the documented window. */
  | "STALE_DATA"
  /** A guest ran under the promise of another, got a part of another's record, or changed its id. */
  | "WRONG_GUEST"
  /** A guest used a replica that lacks an acknowledged write, or the last replica with that write was overwritten. */
  | "LOST_WRITE"
  /** A host claimed a guest, or fenced another host, although it had found that it cannot start the guest. */
  | "CLAIMED_UNREADY"
  /** Two guests with different names wrote to the same disk at the same time. */
  | "TWO_WRITERS"
  /** A copy executed later than the host's last majority-acknowledged renewal allows. */
  | "RUN_PAST_DEADLINE"
  /** Two different values were chosen for one ballot, or a chosen value was replaced without being seen. */
  | "CLAIM_FORKED"
  /** A chosen claim had a lower epoch than one chosen before it. */
  | "EPOCH_FELL"
  /** A register was erased although an owner, memory or data depended on it. */
  | "COLLECTED_EARLY"
  /** A voter promised a ballot below the one under which it had erased the register. */
  | "PROMISE_BROKEN"
  /** A voter answered a PREPARE or an ACCEPT while the sync of that answer was still pending. */
  | "ANSWER_BEFORE_SYNC"
  /** A voter reported a value from before the register was deleted. */
  | "CLAIM_RESURRECTED"
  /** A voter granted a lease to an incarnation that its own disk records as fenced. */
  | "FENCED_GRANTED"
  /** An incarnation was fenced by a majority while its lease could still be in force at the holder. */
  | "FENCED_ALIVE"
  /** Berth terminated a guest although it was not instructed to and no other host can run it. */
  | "ENDED_WITHOUT_CAUSE"
  /** Berth paused a guest, or left it paused, although its host can reach a quorum. */
  | "PAUSED_WITHOUT_CAUSE"
  /** A standby gave up its lease, and no other host took a guest that this paused, or any guest that had stopped. */
  | "GAVE_UP_IN_VAIN"
  /** A standby keeps its lease although a guest has stopped, and another host could take all of its guests. */
  | "OUTAGE_HIDDEN"
  /** Berth started a guest although an operator's stop was confirmed, and neither lifted nor over. */
  | "STOP_IGNORED"
  /** A hold came back into force on a host that had seen it end. */
  | "HOLD_RETURNED"
  /** Without any fault, a guest was paused or powered off while hosts were shutting down. */
  | "UNCLEAN_SHUTDOWN"
  /** A shutdown of the fleet stopped a guest while one that depends on it was running. */
  | "STOPPED_OUT_OF_ORDER"
  /** Two maintenance runs had the slot at the same time. */
  | "SLOT_SHARED"
  /** Two hosts, or two tools on one host, worked on one guest's job at the same time. */
  | "TWO_RUNNERS"
  /** A job continued from an outdated version, or its result differs from what its steps have done. */
  | "JOB_FORKED"
  /** Berth resumed a guest that a job had paused and still needed paused. */
  | "JOB_PAUSE_ENDED"
  /** Claims are written in an endless loop. */
  | "LIVELOCK"
  /** The fleet has not recovered although the faults are over and the recovery time has passed. */
  | "NOT_RECOVERED"
  /** A guest that could run elsewhere has not failed over D_A plus 10 s after its host failed or was cut off. */
  | "NOT_IN_TIME"
  /** A protocol state machine threw an exception, such as a failed assertion. */
  | "CORE_THREW";

export interface Violation {
  readonly code: ViolationCode;
  readonly atMs: number;
  readonly text: string;
}
