import type { PolicyPorts } from "./ports.ts";
import type { StateRecord } from "./state-record.ts";

/**
 * Returns the recorded disks that policy has taken from the guest. A guest that is off loses them only at its next
 * start, so its record still lists them. Once its promise is gone, the last result that its home recorded applies.
 */
export function detachedDisks(ports: Pick<PolicyPorts, "promisedDisks">, record: StateRecord): readonly string[] {
  const places = record.disks.map(({ source }) => source.place);
  const promised = places.length > 1 ? ports.promisedDisks(record.guest, record) : undefined;
  const statesDisks =
    promised !== undefined && (promised.now.builtFile !== undefined || promised.now.places.length > 0);
  // A promise that keeps none of the disks may be that of another guest with this name.
  const planned = statesDisks ? promised.planned : [];
  if (!places.some((place) => planned.includes(place))) return record.extension?.detached ?? [];
  return places.filter((place) => !planned.includes(place));
}
