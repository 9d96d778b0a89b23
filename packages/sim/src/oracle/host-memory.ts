import type { Machine } from "../host/machine.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

/** Returns the memory that the host's guests leave, not counting the guest `except`. */
export function memoryLeftKib({ spec }: Pick<ObservedFleet, "spec">, machine: Machine, except = ""): number {
  const { hypervisor, disk, memoryKib } = machine;
  const isThere = (name: string) => hypervisor.processes.has(name) || disk.records.has(`owned/${name}`);
  const guests = spec.guests.filter(({ name }) => name !== except && isThere(name));
  return guests.reduce((leftKib, { memoryMib }) => leftKib - memoryMib * 1024, memoryKib);
}
