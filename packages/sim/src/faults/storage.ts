import { type DiskSpec, plainDisk } from "../storage/guest-disk.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration, withoutCollisions } from "./plan.ts";

/**
 * Assigns each guest a kind of storage, and cuts hosts off from it: one host alone, one host together with a partition,
 * or all hosts.
 *
 * When a host loses its peers and its storage together, a delayed write can later overwrite newer data. If the kernel
 * is the storage client and the storage does not fence old clients, only a host reset or an operator's disk fence
 * prevents that. Such a guest therefore gets a disk fence unless there is a watchdog device.
 */
export interface StorageWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
  readonly hasWatchdog: boolean;
}

/** Generates a disk for each guest, and in half of all fleets a temporary storage outage. */
export function withStorage(spec: FleetSpec, window: StorageWindow): FleetSpec {
  const random = Prng.stream(spec.seed, "storage");
  const hasClone = spec.faults.some(({ kind }) => kind === "clone");
  const isUnblockable = Prng.stream(spec.seed, "holdback").chance(0.25);
  const disks = spec.guests.map(() => randomDisk(random));
  const guests = spec.guests.map((guest, index) => {
    // Two guest names for the same disk share its storage, and both need a fence.
    const generated = disks[guest.twinOf ?? index] ?? plainDisk;
    // A clone claims guests under the original's identity, so there is no previous owner to fence from their disks.
    const disk: DiskSpec = {
      ...generated,
      ...(hasClone && { client: "process" }),
      ...(isUnblockable && { isUnblockable }),
    };
    // These guests may run twice, by their mode or from before the fleet existed. Disk locks would prevent that.
    if (guest.mode === "gossip" || guest.changesMode === true || guest.runsAlreadyOn.length > 1) return guest;
    const fencesDisk = disk.client === "kernel" && disk.kind === "no locks" && !window.hasWatchdog;
    return { ...guest, disk, ...(fencesDisk && { fencesDisk }) };
  });
  const cuts = random.chance(0.5) ? generateCuts(spec, window, random) : [];
  const faults = withoutCollisions([...spec.faults, ...cuts].sort((a, b) => a.atMs - b.atMs));
  return { ...spec, guests, faults };
}

function randomDisk(random: Prng): DiskSpec {
  const kind = random.pick(["locks", "locks", "no locks", "no locks", "fences the old client"] as const);
  return { kind, client: random.chance(0.3) ? "kernel" : "process" };
}

function generateCuts(spec: FleetSpec, { times, fromMs, forMs }: StorageWindow, random: Prng): Fault[] {
  const atMs = Math.round(fromMs + random.unit() * forMs);
  const duration = (): number => randomDuration(random, times);
  const near = (): number => atMs + Math.round(random.between(-500, 500));
  const all = Array.from({ length: spec.hosts + spec.witnesses }, (_, node) => node);
  const host = random.below(spec.hosts);
  const alone: Fault = { atMs, kind: "storage-cut", hosts: [host], forMs: duration() };
  switch (random.below(5)) {
    case 0:
      return [alone];
    case 1:
      return [
        { atMs, kind: "storage-cut", hosts: all, forMs: duration() },
        { atMs: near(), kind: "outage", forMs: duration() },
      ];
    default:
      return spec.hosts < 2 ? [alone] : [alone, { atMs: near(), kind: "partition", side: [host], forMs: duration() }];
  }
}
