import type { Message, PromisedGuest } from "@berth/claims";
import type { ModeledGuests } from "../data/modeled-guests.ts";
import type { StoresNotice } from "../data/notice.ts";
import type { Machine } from "../host/machine.ts";
import type { Oracle } from "../oracle/oracle.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { FleetSpec } from "./fleet-spec.ts";
import type { HostKeys } from "./host-keys.ts";
import type { Network } from "./network.ts";

export interface DesiredGuest {
  wanted: "running" | "down";
  promised: boolean;
  isDeleted?: boolean;
  /** For a name of the succession: the guest that it is promised for, and the operator's latest command. */
  identity?: string | undefined;
  assignment?: object;
  mode: "quorum" | "gossip";
  /** True time of the last change of the mode. */
  modeChangedAtMs: number;
  /** Node numbers of the hosts that match the guest's class. */
  eligible: readonly number[];
}

export interface Fleet {
  readonly spec: FleetSpec;
  readonly queue: EventQueue;
  readonly network: Network<Message | StoresNotice>;
  readonly machines: readonly Machine[];
  readonly oracle: Oracle;
  readonly data: ModeledGuests;
  readonly keys: HostKeys;
  readonly desiredGuests: readonly DesiredGuest[];
  readonly operator: { readonly unheard: number };
  /** Node numbers of the machines that are being drained. */
  readonly draining: Set<number>;
  /** Machines that use another machine's identity. */
  readonly clones: Machine[];
  /** For a mutant: whether a wiped voter's disk gets its old voter id again. */
  readonly wipedVoterKeepsName: boolean;
  readonly verbose: boolean;
  log(where: string, text: string): void;
  machineAt(node: number): Machine;
  machineNamed(name: string): Machine | undefined;
  members(): Machine[];
  /** Returns the peers that heartbeats would currently show as reachable. */
  reachedBy(machine: Machine): Machine[];
  /** Returns the policy as evaluated on this machine. A clone has the classes of its original. */
  policyFor(machine: Machine): PromisedGuest[];
  /** Delivers the current policy to every machine, each after its own delay. */
  spreadPolicy(): void;
  spreadMembers(): void;
  /** Starts a domain that no policy promises, and returns whether it runs. */
  restore(machine: Machine, guest: string): boolean;
  connectAll(): void;
}
