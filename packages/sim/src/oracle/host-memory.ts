import type { Machine } from "../host/machine.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

/** Returns the memory that the host's guests leave, not counting the guest `except`. */
export function memoryLeftKib({ spec }: Pick<ObservedFleet, "spec">, machine: Machine, except = ""): number {
  const { hypervisor, disk, memoryKib } = machine;
  // A plan reserves memory for a guest that the host claimed last, even while the guest cannot start there.
  const isThere = (name: string) =>
    hypervisor.processes.has(name) ||
    disk.records.has(`owned/${name}`) ||
    machine.agent?.core.guest(name)?.claim?.owner === machine.identity;
  const guests = spec.guests.filter(({ name }) => name !== except && isThere(name));
  return guests.reduce((leftKib, { memoryMib }) => leftKib - memoryMib * 1024, memoryKib);
}
