/** What ends a host's guests if neither its agent nor its dead-man can (protocol, step 27). */

/**
 * What a claim or a job states about its host. A number is the timeout of the watchdog device in milliseconds: the host
 * resets no later than that after its lease, or K + W after it if that is longer. Undefined states nothing, and leaves
 * only K + W: the host has `watchdog: none` or release 0.5.0, or the guest runs outside the fleet's hosts.
 */
export type Guard = number | "unguarded";

/** The timeout that the set-up gives softdog. It must leave the dead-man time to stop the guests. */
export const softdogMs = 3_000;

/** What the agent tells the process that feeds the watchdog device. Times are boot time. */
export interface FeedPermit {
  /** When the present or the last lease ends. */
  readonly leaseEndMs: number;
  /** K + W. */
  readonly allowedMs: number;
  readonly hasGuests: boolean;
}

/** The dead-man's statement that nothing on its list can execute or write. Times are boot time. */
export interface StopVerdict {
  /** A lease that ends after this time voids the verdict, because the agent may have resumed a guest under it. */
  readonly coversMs: number;
  /** Infinity if the verdict needs no further poll to stay true. */
  readonly untilMs: number;
}
