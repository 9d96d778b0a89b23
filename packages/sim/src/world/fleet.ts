import type { Message, PromisedGuest } from "@berth/claims";
import type { Notice } from "../data/state-record.ts";
import type { Machine } from "../host/machine.ts";
import type { Oracle } from "../oracle/oracle.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { FleetSpec } from "./fleet-spec.ts";
import type { Network } from "./network.ts";

/** One guest as the fleet wants it now. */
export interface Wish {
  wanted: "running" | "down";
  /** Policy names it at all. */
  promised: boolean;
  mode: "quorum" | "gossip";
  /** True time of the last change of the mode. */
  modeChangedAtMs: number;
  /** Node numbers whose class matches. */
  eligible: readonly number[];
}

/** The world as faults, operators and questions about its wholeness see it. */
export interface Fleet {
  readonly spec: FleetSpec;
  readonly queue: EventQueue;
  readonly network: Network<Message | Notice>;
  readonly machines: readonly Machine[];
  readonly oracle: Oracle;
  /** By guest number. */
  readonly wishes: readonly Wish[];
  /** The person with the `berth` command. */
  readonly operator: { readonly unheard: number };
  /** Machines that an operator drains now. */
  readonly draining: Set<number>;
  /** Machines that go by another one's name. */
  readonly clones: Machine[];
  /** A mutant: a wiped voter's disk gets its old voter id again. */
  readonly wipedVoterKeepsName: boolean;
  readonly verbose: boolean;
  say(where: string, text: string): void;
  machineAt(node: number): Machine;
  machineNamed(name: string): Machine | undefined;
  members(): Machine[];
  /** What policy says on this machine: a copy of a disk is in the classes of the host that it was copied from. */
  policyFor(machine: Machine): PromisedGuest[];
  /** Every machine hears of the present wishes, each in its own time. */
  spreadPolicy(): void;
  /** Every two members that can talk connect. */
  connectAll(): void;
}
