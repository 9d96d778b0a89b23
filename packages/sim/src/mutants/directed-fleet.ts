import { profiles } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import type { FleetSpec, ProfileName } from "../world/fleet-spec.ts";

/** The fleet of every directed schedule: four hosts, voters on h2 to h4, one guest that only h1 may run at first. */
export function directedFleet(faults: readonly Fault[], profile: ProfileName = "lan"): FleetSpec {
  const guest = {
    ...{ name: "web1", mode: "quorum" as const, onIsolated: { kind: "pause" as const }, eligible: [0] },
    ...{ keep: "longest_running" as const, memoryMib: 1024, runsAlreadyOn: [] },
  };
  return {
    ...{ seed: 1, profile, hosts: 4, witnesses: 0, spares: 1, voters: [1, 2, 3], guests: [guest] },
    ...{ rho: profiles[profile].rho, timing: "ordinary", faults, tailMs: 60_000 },
  };
}

/** The guest may go to two more hosts from now on. */
export const anyHost: Fault = { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1, 2] };

/** Its disk is reached through the kernel of each host, which sends what it has whenever it can. */
export function kernelsDisk(spec: FleetSpec): FleetSpec {
  const disk = { kind: "no locks", client: "kernel" } as const;
  return { ...spec, guests: spec.guests.map((guest) => ({ ...guest, disk })) };
}

/** The same, and a new owner keeps the old one from it first. */
export function fencedDisk(spec: FleetSpec): FleetSpec {
  return { ...spec, guests: kernelsDisk(spec).guests.map((guest) => ({ ...guest, fencesDisk: true })) };
}

/** The same faults with other delays of messages and disks, for a schedule that must not hang on one order of them. */
export function inTimings(spec: FleetSpec): readonly FleetSpec[] {
  return [1, 2, 3, 4].map((seed) => ({ ...spec, seed }));
}
