import type { ProcessState } from "./simulated-host.ts";
import type { Route } from "./simulated-network.ts";

/** A guest's state on one host's hypervisor. `undefined-there` means that the guest is not defined on that host. */
export type GuestState = "running" | "paused" | "off" | "undefined-there";

export interface HostStatus {
  readonly name: string;
  readonly powered: boolean;
  /** The address of its status page. */
  readonly page?: string;
  readonly agent: ProcessState;
  readonly deadMan: ProcessState;
  /** The agent's last report; absent before its first response and while the host is powered off. */
  readonly said?: AgentReport;
}

/** An agent's own view of its state, and the age of that view. Sent over the control socket. */
export interface AgentReport {
  readonly ageMs: number;
  /** Remaining lease time as reported, minus the report's age; 0 if there is no lease. */
  readonly leaseRemainingMs: number;
  readonly voter: boolean;
  readonly config?: { readonly number: number; readonly profile: string };
  readonly hears: readonly string[];
  readonly degraded: readonly string[];
  /** Guests that the agent's policy promises, whether or not any hypervisor has them yet. */
  readonly promised: readonly string[];
  /** Promised guests that should run and that this host may run. */
  readonly wanted: readonly string[];
}

export interface GuestStatus {
  readonly name: string;
  /** Whether the guest should run and some host may run it. */
  readonly wanted: boolean;
  readonly states: Readonly<Record<string, GuestState>>;
}

export interface TimelineEntry {
  /** Time since the simulation started. */
  readonly atMs: number;
  /** Source of the event: `you`, a host name, or `guest`. */
  readonly who: string;
  readonly text: string;
  readonly weight: "cause" | "effect" | "detail" | "alarm";
}

/** How long guests executed on two hosts at once, according to the hypervisors' execution logs. */
export interface OverlapStatus {
  readonly totalMs: number;
  /** Number of execution intervals that were compared. */
  readonly intervals: number;
  readonly worst?: { readonly guest: string; readonly hosts: readonly [string, string]; readonly durationMs: number };
}

export interface SimulationStatus {
  readonly upMs: number;
  readonly profile: string;
  readonly folder: string;
  readonly hosts: readonly HostStatus[];
  readonly guests: readonly GuestStatus[];
  readonly cuts: readonly Route[];
  /** The timeline, oldest event first. */
  readonly story: readonly TimelineEntry[];
  readonly overlap: OverlapStatus;
}

export function executingOnce(status: SimulationStatus): readonly string[] {
  return status.guests.filter((guest) => executingOn(guest).length === 1).map(({ name }) => name);
}

export function executingOn(guest: GuestStatus): readonly string[] {
  return Object.entries(guest.states)
    .filter(([, state]) => state === "running")
    .map(([host]) => host);
}
