import type { GuestPromise } from "@berth/model";
import { adviseOn, type ClassifiedDisk, classifyDisk, type DiskHost, type StorageHost } from "@berth/storage";
import { promisedDefinition } from "../policy/promised-definition.ts";
import { listed } from "../status/findings/finding.ts";
import { type CheckResult, warning } from "./host-check.ts";

/** Disks examined concurrently. The limit is low because each Ceph tool uses 60 MB of memory. */
const concurrency = 4;

/** Guests with the same advice share one result. */
export async function storageAdvice(
  guests: readonly GuestPromise[],
  disks: DiskHost,
  host: StorageHost,
): Promise<readonly CheckResult[]> {
  const uses = guests
    .filter(({ hostHolds }) => hostHolds)
    .flatMap((guest) => promisedDefinition(guest).disks.flatMap((disk) => (disk.exclusive ? { guest, disk } : [])))
    .map(({ guest, disk }) => ({ name: guest.name, disk: classifyDisk(disk, disks) }));
  const advice: { name: string; text: string }[][] = [];
  const waiting = uses.entries();
  const work = async () => {
    for (const [index, { name, disk }] of waiting)
      advice[index] = (await adviseOn(disk, host)).map((text) => ({ name, text }));
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return [...Map.groupBy([...advice.flat(), ...sharedReplicas(uses)], ({ text }) => text)].flatMap(([text, group]) =>
    warning(
      `${listed([...new Set(group.map(({ name }) => name))], 8)}: ${text}`,
      "correct this before the next failover",
    ),
  );
}

/** All volumes of a replicated store change their role together. */
export function sharedReplicas(uses: readonly { readonly name: string; readonly disk: ClassifiedDisk }[]) {
  const byStore = Map.groupBy(
    uses,
    ({ disk: { backend, location } }) => backend.replication && backend.store?.(location),
  );
  return [...byStore].flatMap(([store, group]) => {
    if (store === undefined || new Set(group.map(({ name }) => name)).size < 2) return [];
    const text = `they share ${store}, so they cannot run on different hosts or migrate: give each guest its own`;
    return group.map(({ name }) => ({ name, text }));
  });
}
