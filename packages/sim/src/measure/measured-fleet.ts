import { profiles } from "@berth/claims";
import type { FleetSpec, ProfileName } from "../world/fleet-spec.ts";

export interface MeasuredGuests {
  readonly count: number;
  /** Prefix of the guests' names. Placement depends on names, so a different prefix gives different figures. */
  readonly prefix: string;
  readonly memoryMib: number;
}

export const sixGuests: MeasuredGuests = { count: 6, prefix: "web", memoryMib: 1024 };

/** Number of hosts in a measured fleet. The first three are voters. */
export const measuredHosts = 5;

/** Builds a fleet of five identical hosts, each eligible for all guests, without faults. */
export function measuredFleet(profile: ProfileName, seed: number, guests: MeasuredGuests): FleetSpec {
  return {
    seed,
    profile,
    hosts: measuredHosts,
    witnesses: 0,
    spares: 0,
    voters: [0, 1, 2],
    guests: Array.from({ length: guests.count }, (_, index) => ({
      name: `${guests.prefix}${index + 1}`,
      mode: "quorum" as const,
      onIsolated: { kind: "pause" as const },
      eligible: [0, 1, 2, 3, 4],
      keep: "longest_running" as const,
      memoryMib: guests.memoryMib,
      runsAlreadyOn: [],
    })),
    rho: profiles[profile].rho,
    timing: "ordinary",
    faults: [],
    tailMs: 0,
  };
}
