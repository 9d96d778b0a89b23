import { profiles } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import type { FleetSpec, ProfileName } from "../world/fleet-spec.ts";

/** The fleet has four hosts, voters on h2 to h4, and one guest that only h1 may run at first. */
export function directedFleet(faults: readonly Fault[], profile: ProfileName = "lan"): FleetSpec {
  const guest = {
    name: "web1",
    mode: "quorum" as const,
    onIsolated: { kind: "pause" as const },
    eligible: [0],
    keep: "longest_running" as const,
    memoryMib: 1024,
    runsAlreadyOn: [],
  };
  return {
    seed: 1,
    profile,
    hosts: 4,
    witnesses: 0,
    spares: 1,
    voters: [1, 2, 3],
    guests: [guest],
    rho: profiles[profile].rho,
    timing: "ordinary",
    faults,
    tailMs: 60_000,
  };
}

/** Makes h2 and h3 eligible for the guest too. */
export const anyHost: Fault = { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1, 2] };

/** The storage has no locks, and its kernel client sends its cached writes whenever it can. */
export function kernelsDisk(spec: FleetSpec): FleetSpec {
  const disk = { kind: "no locks", client: "kernel" } as const;
  return { ...spec, guests: spec.guests.map((guest) => ({ ...guest, disk })) };
}

/** Like {@link kernelsDisk}, but a new owner first fences the previous owner off from the disk. */
export function fencedDisk(spec: FleetSpec): FleetSpec {
  return { ...spec, guests: kernelsDisk(spec).guests.map((guest) => ({ ...guest, fencesDisk: true })) };
}

/** Four seeds keep a schedule from depending on particular message and disk latencies. */
export function withVariedTimings(spec: FleetSpec): readonly FleetSpec[] {
  return [1, 2, 3, 4].map((seed) => ({ ...spec, seed }));
}
