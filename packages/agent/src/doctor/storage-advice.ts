import type { GuestPromise } from "@berth/model";
import { adviseOn, classifyDisk, type DiskHost, type StorageHost } from "@berth/storage";
import { listed } from "../api/findings/finding.ts";
import { promisedDefinition } from "../policy/promised-definition.ts";
import { type CheckResult, warning } from "./host-check.ts";

/** A Ceph tool takes 60 MB. */
const concurrency = 4;

/** What the back ends say about the disks of guests that may run here. Guests with the same advice share a line. */
export async function storageAdvice(
  guests: readonly GuestPromise[],
  disks: DiskHost,
  host: StorageHost,
): Promise<readonly CheckResult[]> {
  const uses = guests
    .filter(({ hostHolds }) => hostHolds)
    .flatMap((guest) => promisedDefinition(guest).disks.flatMap((disk) => (disk.exclusive ? { guest, disk } : [])));
  const advice: { name: string; text: string }[][] = [];
  const waiting = uses.entries();
  const work = async () => {
    for (const [index, { guest, disk }] of waiting)
      advice[index] = (await adviseOn(classifyDisk(disk, disks), host)).map((text) => ({ name: guest.name, text }));
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  return [...Map.groupBy(advice.flat(), ({ text }) => text)].flatMap(([text, group]) =>
    warning(
      `${listed([...new Set(group.map(({ name }) => name))], 8)}: ${text}`,
      "correct this before the next failover",
    ),
  );
}
