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
  /** Giving up the lease stops all guests of the host, so it must lead to the failover of a guest that is down. */
  givesUp: (hasSuccessor: boolean, hasQuorum: boolean): boolean => hasSuccessor && hasQuorum,
  /** How long a voter spares a host that has not returned from a general outage. */
  outageGraceMs: (outageMs: number): number => Math.min(outageMs, graceMaxMs),
};
