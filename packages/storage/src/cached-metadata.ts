/** Finds the layers of a shared device that keep their metadata in one host's memory, whichever back end is below. */
import { createHash } from "node:crypto";
import { basename } from "node:path";
import type { CachedMetadata } from "@berth/records/start/metadata-check";
import { AgentError } from "@berth/runtime/agent-error";
import type { Acquisition } from "./backend.ts";
import type { ClassifiedDisk } from "./classify.ts";
import { readAttribute } from "./kernel-files.ts";
import { listedGroups } from "./lvm/volume-listing.ts";

type Disk = Pick<ClassifiedDisk, "backend" | "location">;

/** Reads only sysfs. */
export function cachedMetadataOf({ backend, location: { device } }: Disk): CachedMetadata | undefined {
  if (!backend.shared || device === undefined) return undefined;
  const { volume, layers = [] } = device;
  // The layers below a replica belong to one host.
  const replica = layers.findIndex((layer) => /\/block\/drbd\d+$/.test(layer));
  const caching = layers.slice(0, replica < 0 ? undefined : replica).find(isCachingLayer);
  if (caching !== undefined) return { unit: `/dev/${basename(caching)}`, isLoaded: true };
  // lvmlockd lets only one host activate such a volume.
  if (volume === undefined || volume.layout === "plain" || listedGroups().get(volume.group)?.usesLockd === true)
    return undefined;
  return { unit: `${volume.group}/${volume.pool ?? volume.name}`, isLoaded: volume.isActive };
}

/**
 * Identifies the shared pool of a logical volume, or the volume itself if it may be a snapshot's origin. The result is
 * equal on all hosts and keys a register at the voters, so it must never change.
 */
export function sharedPoolOf(disk: Disk): string | undefined {
  const { id, volume } = disk.location.device ?? {};
  const [group] = /^LVM-[^-]{32}/.exec(id ?? "") ?? [];
  if (group === undefined || volume === undefined || volume.layout === "plain") return undefined;
  if (cachedMetadataOf(disk) === undefined) return undefined;
  return `pool-v1-${createHash("sha256")
    .update(`${group}/${volume.pool ?? volume.name}`)
    .digest("hex")
    .slice(0, 32)}`;
}

/** An array without redundancy has no state to lose, and a clustered one shares it. */
function isCachingLayer(layer: string): boolean {
  if (!/\/block\/md\d+$/.test(layer)) return /\/block\/bcache\d+$/.test(layer);
  return (
    !/^(?:raid0|linear)$/.test(readAttribute(`${layer}/md/level`) ?? "") &&
    readAttribute(`${layer}/md/bitmap/metadata`) !== "clustered"
  );
}

/** The state record decides whether such metadata is current for a start. For a migration it never is. */
export async function acquireDisk(disk: Disk, acquisition: Acquisition): Promise<void> {
  const cached = acquisition.purpose === "migration" ? cachedMetadataOf(disk) : undefined;
  if (cached?.isLoaded === true)
    throw new AgentError(
      "REFUSED",
      `${cached.unit} is corrupted if two hosts use it; use a plain device, or a linear volume without snapshots`,
    );
  await disk.backend.acquire?.(disk.location, acquisition);
}
