import type { GuestId } from "@berth/claims";
import { volumeNameIn, writtenDisks } from "@berth/domain-xml";
import { leftPlaces } from "@berth/records/former-disks";
import { chainOf } from "@berth/records/written-disks";
import { statedDevices } from "../../jobs/policy-edits/hardware-edits.ts";
import { isCreatedFor } from "../shared/own-volumes.ts";
import { inspect, type TaskDependencies } from "../shared/task-context.ts";
import { placeOf } from "../volumes/volume-guest.ts";

/**
 * Returns the images that a guest has had before, and that may still exist: those that a restore or a move has left,
 * and detached ones. A deletion keeps them, and would otherwise be the last that anybody knows of them.
 */
export async function formerImages(deps: TaskDependencies, guest: GuestId): Promise<readonly string[]> {
  const record = deps.startCheck.recordOf(guest);
  if (record === undefined) return [];
  const present = new Set(record.disks.flatMap(chainOf));
  const pools = await Promise.allSettled(
    [...deps.pools.declared.keys()].map(async (declared) => {
      const pool = await deps.pools.named(declared);
      const names = await deps.pools.volumes(pool).list();
      const own = [];
      for (const name of names) if (await isCreatedFor(deps, guest, pool, name)) own.push(name);
      return { at: (name: string) => placeOf(deps, { pool, name }), names, own };
    }),
  );
  const listed = pools.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const former = new Set(listed.flatMap(({ at, own }) => own.map(at)));
  for (const place of [...leftPlaces(record), ...(record.extension?.formerDisks ?? [])]) {
    const name = volumeNameIn(place);
    if (name !== undefined && listed.some(({ at, names }) => at(name) === place && !names.includes(name))) continue;
    // Only a file can be shown to be gone.
    const [found] = place.startsWith("/") ? await inspect(deps, [place]).catch(() => []) : [];
    if (found?.status.is !== "missing") former.add(place);
  }
  const stated = writtenDisks(statedDevices(deps.policy.promises.get(guest))).map(({ source }) => source.place);
  return [...former].filter(
    (place) => !present.has(place) && (leftPlaces(record).includes(place) || !stated.includes(place)),
  );
}
