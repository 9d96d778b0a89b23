import { createDeadMan, createHost, type DeadMan, type Host, type HostInit } from "@berth/claims";
import { type KeeperPorts, LeaseExtender } from "@berth/claims/lease-keeper";
import { createHostWith, productionRules, type Rules } from "@berth/claims/testing";

/** What the simulator needs of a dead-man: a mutant may be something else altogether. */
export type DeadManCore = Pick<DeadMan, "step" | "takeReady" | "frozen">;

/** The machines under test. A mutant builds others. */
export interface Builds {
  readonly host: (init: HostInit) => Host;
  readonly deadMan: () => DeadManCore;
  readonly keeper: (ports: KeeperPorts) => LeaseExtender;
  /** @default the product's */
  readonly replicas?: Rules["replicas"];
}

/** What a careless driver does wrong; all off in the product's loop, each one a mutant. */
export interface LoopFlaws {
  /** Sends and acts before the disk has synced. */
  readonly sendsBeforePersist?: boolean;
  /** Begins a resume whose time has passed. */
  readonly ignoresNotAfter?: boolean;
  /** Says of a resume that it was too late to begin, and it is under way: asked of the hypervisor a moment before. */
  readonly deniesResume?: boolean;
  /** Begins the acts of a batch before the dead-man's file says what they do; the file follows when it can. */
  readonly actsBeforeFeed?: boolean;
  /** Tells that a guest is destroyed while its kernel still has writes of it to send. */
  readonly leavesWrites?: boolean;
  /** Takes a killed process for gone while a thread of it waits in the kernel for the storage. */
  readonly zombieIsGone?: boolean;
  /** Tells a start that met another host's lock as one that failed. */
  readonly heldIsFailed?: boolean;
  /** The voter does not learn what the lease keeper has granted. */
  readonly dropsGrantReports?: boolean;
  /** Does not tell the lease keeper that the voter is sealed. */
  readonly keepsGrants?: boolean;
  /** Reads the state of a replica before its turn in the queue of the records. */
  readonly observesOutsideQueue?: boolean;
  /** Takes the peer of a running guest's replica for in sync before its resync has ended. */
  readonly clearsEarly?: boolean;
  /** Starts on a secondary that looks in sync, without the proof of a promotion. */
  readonly trustsSecondary?: boolean;
  /** Passes a handler's question on although the guest is not this host's. */
  readonly marksUnclaimed?: boolean;
}

/** The protocol as the product runs it. */
export const productionBuilds: Builds = {
  host: createHost,
  deadMan: createDeadMan,
  keeper: (ports) => new LeaseExtender(ports),
};

/** Releases up to 0.2.0 know no state version. */
export function createOldHost(init: HostInit): Host {
  return createHostWith(init, { ...productionRules, inheritedVersion: () => undefined });
}
