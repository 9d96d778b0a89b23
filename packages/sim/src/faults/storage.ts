import { type DiskSpec, plainDisk } from "../storage/guest-disk.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { drawDuration, type FaultTimes, withoutCollisions } from "./plan.ts";

/**
 * Gives each guest the storage that its disk lies on, and cuts hosts off from it: alone, beside their peers, or all of them at once.
 *
 * A host that loses peers and storage together is where an old write can land on newer data. Where the kernel is the storage's client and
 * nothing shuts an old one out, only a reset of the host helps, or a fence of the operator's: without a watchdog device such a guest has one.
 */
export interface StorageWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
  readonly hasWatchdog: boolean;
}

/** The fleet with disks drawn for its guests, and in half of all fleets with the storage cut off for a while. */
export function withStorage(spec: FleetSpec, window: StorageWindow): FleetSpec {
  const random = Prng.stream(spec.seed, "storage");
  const hasClone = spec.faults.some(({ kind }) => kind === "clone");
  const disks = spec.guests.map(() => drawDisk(random));
  const guests = spec.guests.map((guest, index) => {
    // One disk under two names lies on one storage, and needs a fence under both.
    const drawn = disks[guest.twinOf ?? index] ?? plainDisk;
    // A copy of a host takes the guests as that host, which has no old self to be kept from their disks.
    const disk: DiskSpec = hasClone ? { ...drawn, client: "process" } : drawn;
    // Such guests may run twice, by their mode or from before the fleet: locks would not let them.
    if (guest.mode === "gossip" || guest.changesMode === true || guest.runsAlreadyOn.length > 1) return guest;
    const fencesDisk = disk.client === "kernel" && disk.kind === "no locks" && !window.hasWatchdog;
    return { ...guest, disk, ...(fencesDisk && { fencesDisk }) };
  });
  const cuts = random.chance(0.5) ? drawCuts(spec, window, random) : [];
  const faults = withoutCollisions([...spec.faults, ...cuts].sort((a, b) => a.atMs - b.atMs));
  return { ...spec, guests, faults };
}

function drawDisk(random: Prng): DiskSpec {
  const kind = random.pick(["locks", "locks", "no locks", "no locks", "fences the old client"] as const);
  return { kind, client: random.chance(0.3) ? "kernel" : "process" };
}

function drawCuts(spec: FleetSpec, { times, fromMs, forMs }: StorageWindow, random: Prng): Fault[] {
  const atMs = Math.round(fromMs + random.unit() * forMs);
  const duration = (): number => drawDuration(random, times);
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
