/**
 * Decides whether another host may still run a guest's process or a job's step. Silence is no evidence: a host keeps its lease without
 * a peer connection, and a pinned guest needs no lease at all. Code outside this package uses the answer in the host's
 * view, and never derives one from reachability.
 */

import type { RunReason } from "../base/host.ts";

/** What this host knows about one incarnation of another host. */
export interface HostEvidence {
  /** An operator has confirmed that the machine is off, with `confirm-dead` or `reset-quorum`. */
  readonly isConfirmedOff: boolean;
  /** The host has advertised a later incarnation, which begins only when the unpinned guests are gone (step 9). */
  readonly hasRejoined: boolean;
  /** The claim or the job states that nothing would reset the host (step 27). */
  readonly isUnguarded?: boolean;
  /** A majority of the voters has acknowledged a fence (step 6), and the time for the host's reset has passed. */
  readonly isFenced: boolean;
  /** A hold or a planned restart gives the host a long lease (step 15). */
  readonly isHeld: boolean;
  /** A voter has just extended the lease, for the host's lease extender or its standby (steps 17 and 24). */
  readonly isExtended: boolean;
  /** According to their latest replies, the grants of a majority of the voters have expired. */
  readonly hasGrantExpired: boolean;
  /** For a step: its lease has provably lapsed since its turn began, or its agent and its tools have ended (step 25). */
  readonly hasTurnEnded?: boolean;
}

/**
 * What ends a process on a host that is cut off.
 *
 * - `lease`: the dead-man stops it when the lease expires.
 * - `pin`: nothing does, and its claim has a pin that `confirm-dead` has not ended.
 * - `none`: nothing is certain to, because it is in gossip mode or was never claimed.
 * - `term`: it is a job's step, which ends for good with the first gap in the lease, or with its agent and its tools.
 */
export type Confinement = "lease" | "pin" | "none" | "term";

/** Returns why the host may execute the process, now or once it has a lease again; undefined if it never will. */
export function mayStillRun(host: HostEvidence, confinement: Confinement): RunReason | undefined {
  if (confinement === "pin") return "pin";
  // A new incarnation does not wait for the tools of a job.
  if (host.isConfirmedOff || (confinement === "term" ? host.hasTurnEnded : host.hasRejoined)) return undefined;
  if (confinement === "none") return "unconfined";
  if (host.isFenced) return undefined;
  if (host.isHeld) return "hold";
  if (host.isExtended) return "extension";
  if (!host.hasGrantExpired) return "grant";
  return host.isUnguarded ? "unguarded" : "unfenced";
}
