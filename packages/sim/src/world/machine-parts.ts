/** What each machine of a world is made of. All that chance decides about it is drawn from the seed and its number. */
import { Disk, type DiskListener } from "../host/disk.ts";
import { HostClock } from "../host/host-clock.ts";
import { Hypervisor, type HypervisorListener, measuredTimes } from "../host/hypervisor.ts";
import type { MachineDependencies } from "../host/machine.ts";
import type { GuestDisk } from "../storage/guest-disk.ts";
import { HostStorage, type StorageListener } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import { Prng } from "../time/prng.ts";
import { type FleetSpec, nodeName } from "./fleet-spec.ts";
import { uuidOf } from "./policy-sheet.ts";

/** Clocks begin anywhere within this. */
const hour = 3_600_000;

/** Where a machine stands. */
export interface MachinePlace {
  readonly spec: FleetSpec;
  readonly queue: EventQueue;
  readonly watchdogMs: number;
  /** Every libvirt call takes its measured time exactly. */
  readonly steadyHypervisors: boolean;
  /** The disk of a guest on the fleet's storage. */
  readonly diskOf: (guest: string) => GuestDisk;
}

/** The parts of machine number `node`. */
export function machineParts(
  node: number,
  { spec, queue, watchdogMs, steadyHypervisors, diskOf }: MachinePlace,
  listener: DiskListener & HypervisorListener & StorageListener,
): MachineDependencies {
  const random = Prng.stream(spec.seed, `machine ${node}`);
  // Hosts take the extremes in turn: the worst case is a slow holder under fast voters, and the other way round.
  const rate = 1 + spec.rho * (spec.timing === "ordinary" ? random.between(-1, 1) : node % 2 === 0 ? -1 : 1);
  const disk = new Disk(queue, random, listener);
  disk.steady = spec.timing === "steady";
  const storage = new HostStorage(queue, Prng.stream(spec.seed, `storage ${node}`), diskOf, listener);
  storage.steady = steadyHypervisors;
  const hypervisor = new Hypervisor({ queue, random, storage }, measuredTimes, listener);
  hypervisor.steady = steadyHypervisors;
  return {
    node,
    name: nodeName(spec, node),
    isHypervisor: node < spec.hosts || node >= spec.hosts + spec.witnesses,
    clock: new HostClock(rate, 0, 20_000 + random.between(0, hour)),
    disk,
    storage,
    hypervisor,
    random,
    watchdogMs,
    memoryKib: (spec.memoryGib ?? 64) * 1024 * 1024,
    uuidOf: (guest) => uuidOf(diskOf(guest).name),
  };
}
