/** The rules by which leases outlive the agent (protocol, step 24), and the grace after a general outage. */
import type { KnownHost } from "../base/types.ts";

/** Ports may return a minute apart, and the last host then needs a few seconds to connect. */
const graceMaxMs = 65_000;

export const standbyRules = {
  /** A running agent would not learn of the standby's grants, and could fence a host that relies on them. */
  acts: (isAgentOnDuty: boolean): boolean => !isAgentOnDuty,
  /** The standby grants only what RENEW would grant without a write. */
  grants: (known: KnownHost, inc: number, nonce: string): boolean =>
    known.inc === inc && known.nonce === nonce && known.fenced < inc,
  /** A restarted voter extends the leases that it has forgotten, because a host without an agent cannot renew. */
  extendsInQuarantine: (): boolean => true,
  /** A voter resumes an expired grant only if RENEW would grant it without a write, and so never after a fence. */
  resumes: (isGrantable: boolean): boolean => isGrantable,
  /** Giving up the lease pauses all unpinned guests, so they and a guest that has stopped must be able to fail over. */
  givesUp: (takesStopped: boolean, takesRunning: boolean, hasQuorum: boolean): boolean =>
    takesStopped && takesRunning && hasQuorum,
  /** A standby cannot follow a change of voters or profile, so its host's guests would restart. */
  refusesChange: (keepsGuests: boolean, isForced: boolean): boolean => keepsGuests && !isForced,
  /** A host that has regained its lease waits for silent peers, because the voters may not have noticed the outage. */
  claimantWaits: (): boolean => true,
  /** How long a voter or a claimant spares a host that has not returned from a general outage. */
  outageGraceMs: (outageMs: number): number => Math.min(outageMs, graceMaxMs),
};
