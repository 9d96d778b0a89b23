import { createDeadMan, createHost, type DeadMan, type Host, type HostInit } from "@berth/claims";
import { type ExtenderPorts, LeaseExtender } from "@berth/claims/lease-keeper";
import { Standby, type StandbyPorts } from "@berth/claims/standby";
import { createHostWith, productionRules, type Rules } from "@berth/claims/testing";

/** The part of the dead-man that the simulator uses, so that a mutant can supply a different implementation. */
export type DeadManCore = Pick<DeadMan, "step" | "takeReady" | "frozen" | "holdback" | "undoneResumes">;

/** Factories for the state machines under test. A mutant substitutes weakened versions. */
export interface Builds {
  readonly host: (init: HostInit) => Host;
  readonly deadMan: () => DeadManCore;
  readonly extender: (ports: ExtenderPorts) => LeaseExtender;
  readonly standby: (ports: StandbyPorts) => Standby;
  /** @default the production rules */
  readonly replicas?: Rules["replicas"];
  /** @default the production rules */
  readonly jobs?: Rules["jobs"];
  /** @default the production rules */
  readonly guard?: Rules["guard"];
}

/** Deliberate bugs in the code that drives the state machines. Each is enabled by one mutant. */
export interface LoopFlaws {
  /** Sends and acts before the disk has synced. */
  readonly sendsBeforePersist?: boolean;
  /** Answers a repeated PREPARE or ACCEPT at once, although the sync of the first one is still pending. */
  readonly answersDuplicatesEarly?: boolean;
  /** Starts a resume after its deadline has passed. */
  readonly ignoresNotAfter?: boolean;
  /** Reports a resume as too late to start, although it was just sent to the hypervisor. */
  readonly deniesResume?: boolean;
  /** Starts a batch's actions before the dead-man's file reflects them. The file is written later. */
  readonly actsBeforeFeed?: boolean;
  /** Reports a guest as destroyed while the kernel still has its writes in flight. */
  readonly leavesWrites?: boolean;
  /** Treats a killed process as gone while one of its threads is still blocked on storage in the kernel. */
  readonly zombieIsGone?: boolean;
  /** Reports a start that hit another host's disk lock as an ordinary failure. */
  readonly heldIsFailed?: boolean;
  /** Does not report the lease extender's grants to the voter. */
  readonly dropsGrantReports?: boolean;
  /** Does not notify the lease extender that the voter is sealed. */
  readonly keepsGrants?: boolean;
  /** Leaves the last votes in the standby's charter when the voter stops serving. */
  readonly keepsCharterVotes?: boolean;
  /** Answers the reading of a running guest's replica with an earlier one, from before its peer was lost. */
  readonly readsOldReplicaState?: boolean;
  /** Treats the peer of a running guest's replica as in sync before its resync has finished. */
  readonly clearsEarly?: boolean;
  /** Starts on a secondary that appears to be in sync, without proving that by a promotion. */
  readonly trustsSecondary?: boolean;
  /** Does not record a guest when it is claimed, but only when it has started. */
  readonly recordsClaimLate?: boolean;
  /** Acts on a fence handler's request although this host does not own the guest. */
  readonly marksUnclaimed?: boolean;
  /** Does not notice that an image file is shorter than its tables. */
  readonly overlooksMissingEnd?: boolean;
  /** Presents each record that was set aside as the last one of its guest. */
  readonly trustsSetAsideRecords?: boolean;
  /** Reads neither a tag, a UUID nor a disk from a promise. */
  readonly ignoresIdentity?: boolean;
}

export const productionBuilds: Builds = {
  host: createHost,
  deadMan: createDeadMan,
  extender: (ports) => new LeaseExtender(ports),
  standby: (ports) => new Standby(ports),
};

/** Creates a host that writes registers without a state version, as releases up to 0.2.0+500fbbe stored them. */
export function createOldHost(init: HostInit): Host {
  return createHostWith(init, { ...productionRules, inheritedVersion: () => undefined, fencesWithRecord: () => true });
}
