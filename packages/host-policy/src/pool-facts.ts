import type { GuestId } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import { type GuestPromise, isActive } from "@berth/model";
import type { PoolFacts } from "@berth/records/start/pool-claims";
import { classifyDisk, mayBeVolume, sharedPoolOf } from "@berth/storage";
import { promisedDefinition } from "./promised-definition.ts";
import type { StartResourcesContext } from "./start-resources.ts";

/** The result caches what it reads from sysfs, so it serves one submission of the policy. */
export function poolFacts(
  promises: ReadonlyMap<GuestId, GuestPromise>,
  records: { readonly guests: readonly GuestId[] },
  { disks, domains, recordOf }: StartResourcesContext,
): PoolFacts {
  const byPlace = new Map<string, string | undefined>();
  const poolsAmong = (sources: readonly WrittenDisk["source"][]) =>
    sources.filter(mayBeVolume).flatMap((source) => {
      if (!byPlace.has(source.place)) byPlace.set(source.place, sharedPoolOf(classifyDisk(source, disks)));
      return byPlace.get(source.place) ?? [];
    });
  let recorded: ReadonlySet<string> | undefined;
  return {
    poolsOf(guest) {
      const promise = promises.get(guest);
      return promise === undefined
        ? []
        : poolsAmong(promisedDefinition(promise).disks.filter((disk) => disk.exclusive));
    },
    isRecorded(pool) {
      recorded ??= new Set(
        poolsAmong(records.guests.flatMap((guest) => recordOf(guest)?.disks.map(({ source }) => source) ?? [])),
      );
      return recorded.has(pool);
    },
    isActiveHere: (guest) => isActive(domains.get(guest)?.state ?? "shutoff"),
  };
}
