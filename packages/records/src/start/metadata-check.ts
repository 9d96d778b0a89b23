/** Keeps a guest off a shared disk whose metadata this host may have read before another host wrote to it. */

import { type GuestId, versionHost } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import type { BasePorts } from "../ports.ts";
import type { StateRecord } from "../state-record.ts";

/** A thin pool, snapshot, RAID set or cache. The kernel reads its metadata once, at activation. */
export interface CachedMetadata {
  /** Disks with the same unit share their metadata. */
  readonly unit: string;
  readonly isLoaded: boolean;
}

export interface MetadataPorts extends Pick<BasePorts, "self"> {
  readonly records: { readonly guests: Iterable<GuestId>; get(guest: GuestId): StateRecord | undefined };
  cachedMetadata(source: WrittenDisk["source"]): CachedMetadata | undefined;
}

/** Must be called before the start acquires the disks, because metadata that the start itself loads is current. */
export function metadataObstacle(
  ports: MetadataPorts,
  record: StateRecord | undefined,
  disks: readonly Pick<WrittenDisk, "source">[],
): string | undefined {
  for (const { source } of disks) {
    const cached = ports.cachedMetadata(source);
    if (cached?.isLoaded !== true) continue;
    const usesUnit = (each: StateRecord | undefined) =>
      each?.disks.some((disk) => ports.cachedMetadata(disk.source)?.unit === cached.unit);
    // A guest that is new to a pool depends on where the pool's other guests wrote.
    const writers = usesUnit(record)
      ? [record]
      : [...ports.records.guests].map((guest) => ports.records.get(guest)).filter(usesUnit);
    const other = writers.find((each) => each?.host !== versionHost(ports.self));
    if (other !== undefined)
      return `${cached.unit} may have been active on ${ports.self} while ${other.host} wrote to it, so its disk ${source.place} can show old data there`;
  }
  return undefined;
}
