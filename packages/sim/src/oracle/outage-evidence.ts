/** What the oracle of the third guarantee has observed, from which a cause must follow. */
import type { Profile } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import type { Instructions } from "./instructions.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import type { QuorumReach } from "./quorum-reach.ts";

export interface HostHistory {
  readonly instructions: Instructions;
  /** The latest sample at which no order could be waiting for the disk or for a stopped agent. */
  promptMs: number;
  stalledMs: number;
  /** The latest sample at which hypervisor, dead-man or storage would have kept a guest from resuming. */
  impairedMs: number;
  /** The latest incarnation that a voter had fenced while it was without a quorum for D_A. */
  corneredInc: number;
  /** The latest incarnation that was fenced by an operator, or by a host that may run one of its guests. */
  contestedInc: number;
  /** Guests that it has tried to claim. */
  readonly claimed: Set<string>;
  /** Guests that no other host was ready for when its drain was ordered. */
  readonly stranded: Set<string>;
  /** A planned stop of its agent that had the time and the quorum to take a long lease. It lasts until the next agent starts. */
  restart?: { readonly fromMs: number; readonly untilMs: number; readonly config: number | undefined } | undefined;
}

export interface CopyHistory {
  readonly machine: Machine;
  /** When it was first seen. */
  readonly seenMs: number;
  /** When Berth last ordered it to resume. */
  resumedMs: number;
  /** When it last stopped executing. */
  haltedMs: number;
  /** The latest sample at which it executed, or was kept from it by something other than Berth. */
  excusedMs: number;
  /** The latest time at which another host had a process or a claim for its disk. */
  rivalMs: number;
  /** Another process has executed on its disk since it last did. */
  isOvertaken: boolean;
  /** An order to end it had a cause. */
  isEnding: boolean;
  /** When it was frozen, its host had long been without the storage and another host had long reached it. */
  hasLostStore?: boolean;
  /** Policy asked for its end while it was frozen: the kill waits for its storage. */
  isEndDeferred?: boolean;
}

export interface OutageEvidence {
  readonly fleet: ObservedFleet;
  readonly reach: QuorumReach;
  readonly profile: Profile;
  host(machine: Machine): HostHistory;
  seen(process: GuestProcess | undefined): CopyHistory | undefined;
  namesOf(guest: string): string[];
}
