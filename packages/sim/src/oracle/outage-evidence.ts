import type { Profile } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import type { CordonOracle } from "./cordons.ts";
import type { Instructions } from "./instructions.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import type { QuorumReach } from "./quorum-reach.ts";
import type { SiteOracle } from "./site.ts";
import type { StopOracle } from "./stops.ts";

export interface HostHistory {
  readonly instructions: Instructions;
  /** The latest sample at which no request could have been delayed by the disk, or by a stopped agent or dead-man. */
  promptMs: number;
  stalledMs: number;
  /** The latest sample at which hypervisor, dead-man or storage would have kept a guest from resuming. */
  impairedMs: number;
  /** The latest incarnation that a voter had fenced while the host was without a quorum for D_A. */
  minorityFencedInc: number;
  /** The latest incarnation that was fenced by an operator, a clone, or a host that may run one of its guests. */
  contestedInc: number;
  readonly claimed: Set<string>;
  /**
   * When a guest on kernel storage was last seen frozen, or was killed during a hung call or after a missed freeze. Its
   * requests may outlive its process.
   */
  kernelWritesMs: number;
  /** When Berth last requested the start of each guest. */
  readonly startedMs: Map<string, number>;
  /** By guest: the earliest time at which Berth can have decided on its last start here. */
  readonly startDecidedMs: Map<string, number>;
  /** Guests that no other host was ready for when this host's drain was requested. */
  readonly stranded: Set<string>;
  /** A planned agent stop that had the time and quorum to take a long lease. It lasts until the next agent starts. */
  restart?: { readonly fromMs: number; readonly untilMs: number; readonly config: number | undefined } | undefined;
}

export interface CopyHistory {
  readonly machine: Machine;
  /** When the start of the run was requested. A migration continues a run. */
  readonly beganMs: number;
  readonly seenMs: number;
  resumedMs: number;
  haltedMs: number;
  /** The latest sample at which the copy executed, or something other than Berth kept it from executing. */
  justifiedMs: number;
  /** The latest time at which another host had a process or a claim for the guest's disk. */
  rivalMs: number;
  /** Whether another process has executed on the guest's disk since this copy last did. */
  isOvertaken: boolean;
  /** Whether a request to terminate the copy was already found justified. */
  isEnding: boolean;
  /** Whether, when the copy was frozen, its host had long been without storage that another host could reach. */
  hasLostStore?: boolean;
  /** Whether the dead-man had frozen the copy permanently at the latest sample. */
  isSurrendered?: boolean;
  /** Whether policy required a shutdown while the copy was frozen. The kill then waits for the storage. */
  isEndDeferred?: boolean;
}

export interface OutageEvidence {
  readonly fleet: ObservedFleet;
  readonly reach: QuorumReach;
  readonly stops: StopOracle;
  readonly cordons: CordonOracle;
  readonly site: SiteOracle;
  readonly profile: Profile;
  host(machine: Machine): HostHistory;
  seen(process: GuestProcess | undefined): CopyHistory | undefined;
  namesOf(guest: string): string[];
}
