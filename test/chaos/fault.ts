import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { SeededChoice } from "./seeded-choice.ts";

export interface FaultContext {
  readonly fleet: Fleet;
  readonly host: FleetHost;
  readonly choice: SeededChoice;
  note(text: string): void;
  /** Declares that the guest is about to be started or resumed manually on `host`, bypassing the libvirt hook. */
  recordHookBypass(guest: string): void;
  /** Restarts an agent gracefully, which must not pause the host's guests. */
  restartAgent(host: FleetHost): Promise<void>;
}

export interface Fault {
  readonly name: string;
  readonly weight: number;
  /** The affected component. Two faults never touch the same component of the same host in one episode. */
  readonly touches:
    | "power"
    | "agent"
    | "dead-man"
    | "libvirtd"
    | "qemu"
    | "network"
    | "hand"
    | "policy"
    | "clock"
    | "state disk"
    | "mount"
    | "load";
  /** The fault only kills agents, which by itself is no cause for a pause. */
  readonly isCrash?: true;
  /** Range of the duration in milliseconds, sampled uniformly. */
  readonly lasts: readonly [minimum: number, maximum: number];
  begin(context: FaultContext): Promise<void>;
  end(context: FaultContext): Promise<void>;
}

/** Fault durations in milliseconds, scaled to the fleet's timing profile. */
export interface Durations {
  /** The protocol's D_A: how long a voter honors a lease. */
  readonly long: number;
  /** A range up to D_A. */
  readonly short: readonly [number, number];
  /** A range up to three times D_A. */
  readonly any: readonly [number, number];
}

export const noCleanup = async (): Promise<void> => {};

export type Undo = () => Promise<void>;

export function undoable(fault: Omit<Fault, "begin" | "end">, begin: (context: FaultContext) => Promise<Undo>): Fault {
  const undos = new Map<FleetHost, Undo>();
  return {
    ...fault,
    begin: async (context) => void undos.set(context.host, await begin(context)),
    end: async ({ host }) => undos.get(host)?.(),
  };
}
