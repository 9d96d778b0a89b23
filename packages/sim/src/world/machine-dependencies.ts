/** Builds the components of each simulated machine. All randomness derives from the seed and the node number. */
import { Disk, type DiskListener } from "../host/disk.ts";
import { HostClock } from "../host/host-clock.ts";
import { Hypervisor, type HypervisorListener, measuredTimes } from "../host/hypervisor.ts";
import type { MachineDependencies } from "../host/machine.ts";
import type { GuestDisk } from "../storage/guest-disk.ts";
import { HostStorage, type StorageListener } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import { Prng } from "../time/prng.ts";
import { type FleetSpec, guardOf, nodeName } from "./fleet-spec.ts";
import { uuidOf } from "./guest-uuid.ts";

/** Clocks start at a random offset within this range. */
const hour = 3_600_000;

export interface MachineEnvironment {
  readonly spec: FleetSpec;
  readonly queue: EventQueue;
  /** Whether every libvirt call takes exactly its measured time. */
  readonly steadyHypervisors: boolean;
  readonly diskOf: (guest: string) => GuestDisk;
}

export function machineDependencies(
  node: number,
  { spec, queue, steadyHypervisors, diskOf }: MachineEnvironment,
  listener: DiskListener & HypervisorListener & StorageListener,
): MachineDependencies {
  const random = Prng.stream(spec.seed, `machine ${node}`);
  // Timing other than `ordinary` alternates the extremes. The worst cases: slow holder with fast voters, and the
  // reverse.
  const rate = 1 + spec.rho * (spec.timing === "ordinary" ? random.between(-1, 1) : node % 2 === 0 ? -1 : 1);
  const disk = new Disk(queue, random, listener);
  disk.steady = spec.timing === "steady";
  const storage = new HostStorage(queue, Prng.stream(spec.seed, `storage ${node}`), diskOf, listener);
  storage.steady = steadyHypervisors;
  const hypervisor = new Hypervisor({ queue, random, storage }, measuredTimes, listener);
  hypervisor.steady = steadyHypervisors;
  hypervisor.stopsInMs = (guest) => spec.guests.find(({ name }) => name === guest)?.stopsInMs;
  return {
    node,
    name: nodeName(spec, node),
    isHypervisor: node < spec.hosts || node >= spec.hosts + spec.witnesses,
    clock: new HostClock(rate, 0, 20_000 + random.between(0, hour)),
    disk,
    storage,
    hypervisor,
    random,
    guard: guardOf(spec, node),
    memoryKib: (spec.memoryGib ?? 64) * 1024 * 1024,
    uuidOf: (guest) => uuidOf(diskOf(guest).name),
  };
}
