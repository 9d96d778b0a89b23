/** A fault of the campaign: it begins, lasts, and ends; what it may destroy follows from what it touches. */
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { SeededChoice } from "./seeded-choice.ts";

/** What a fault has to know while it lasts. */
export interface FaultScene {
  readonly fleet: Fleet;
  /** The host that it is about. */
  readonly host: FleetHost;
  readonly choice: SeededChoice;
  /** Written down with the time. */
  note(text: string): void;
  /** From now on this guest is made to execute on the fault's host by hand, past libvirt's hook. */
  pastHook(guest: string): void;
  /** A planned restart, which may cost the host's guests no pause. */
  restartAgent(host: FleetHost): Promise<void>;
}

/** One kind of fault. */
export interface Fault {
  readonly name: string;
  /** How often it is chosen, beside the others. */
  readonly weight: number;
  /** What it takes away: two faults that touch one part of one host do not go together. */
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
  /** How long it may last, in ms; chosen evenly. */
  readonly lasts: readonly [minimum: number, maximum: number];
  begin(scene: FaultScene): Promise<void>;
  end(scene: FaultScene): Promise<void>;
}

/** Durations in ms that mean something to a fleet. */
export interface Durations {
  /** D_A: how long a voter keeps a lease. */
  readonly long: number;
  /** Up to D_A. */
  readonly short: readonly [number, number];
  /** Up to three times D_A. */
  readonly any: readonly [number, number];
}

/** The end of a fault that is over by itself. */
export const nothing = async (): Promise<void> => {};

export type Undo = () => Promise<void>;

export function undoable(fault: Omit<Fault, "begin" | "end">, begin: (scene: FaultScene) => Promise<Undo>): Fault {
  const undos = new Map<FleetHost, Undo>();
  return {
    ...fault,
    begin: async (scene) => void undos.set(scene.host, await begin(scene)),
    end: async ({ host }) => undos.get(host)?.(),
  };
}
