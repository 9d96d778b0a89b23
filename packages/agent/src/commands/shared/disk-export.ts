/** Gives a task read-only access to a guest's disks, in a way that never makes the guest wait for the reader. */

import { hasEncryptedImage } from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { standingOf } from "@berth/records/jobs/storage/replica-repair";
import { imageFiles, layoutParts, statedImage } from "@berth/storage";
import { serveImage } from "@berth/storage/backups";
import type { OpenVolume } from "@berth/storage/volumes";
import type { ExportedDisks } from "../backups/disk-exports.ts";
import { evidenceOf } from "../volumes/volume-evidence.ts";
import { type GuestVolume, volumeOf } from "../volumes/volume-guest.ts";
import { withFrozenFileSystems } from "./freeze.ts";
import { type DiskGuest, refusal, type TaskControl, type TaskDependencies, type TaskDisk } from "./task-context.ts";

/**
 * Exports the disks of a running guest as they are at one moment, with frozen file systems if it has a guest agent.
 * @param atMoment runs before they are thawed
 */
export function withExport<Result>(
  { deps, guest, signal, warn }: Pick<DiskGuest, "deps" | "guest"> & Pick<TaskControl, "signal" | "warn">,
  images: GuestImages,
  targets: readonly string[],
  use: (disks: ExportedDisks, signal: AbortSignal, scratchFiles: ReadonlyMap<string, string>) => Promise<Result>,
  atMoment = async () => {},
): Promise<Result> {
  const around = (capture: () => Promise<void>) => withFrozenFileSystems(images, warn, () => capture().then(atMoment));
  return deps.exports.during({ guest, images, targets, signal, around }, use);
}

/** Exports a disk of a guest that is off. It promotes no replica and takes no lock, so the guest can start anywhere. */
export async function withStoppedDisk<Result>(
  deps: TaskDependencies,
  disk: TaskDisk,
  signal: AbortSignal,
  use: (image: imageFiles.ImageFile, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  await using opened = await openStoppedDisk(deps, disk, "alone");
  const result = await serveImage(opened, signal, use);
  // A replica may have failed meanwhile, or become the target of a resync.
  await using _again = await openStoppedDisk(deps, disk, "alone");
  return result;
}

/**
 * Opens a disk of a guest that is off as its QEMU would, with all that its `<disk>` states.
 * @param replica `alone` reads this host's replica, and `promoted` the mirrored device unless that is degraded
 */
export async function openStoppedDisk(
  deps: TaskDependencies,
  disk: TaskDisk,
  replica: "alone" | "promoted",
): Promise<OpenVolume> {
  const volume = stoppedVolumeOf(deps, disk);
  if (volume === undefined) return { ...stoppedImageOf(deps, disk), [Symbol.asyncDispose]: async () => {} };
  const volumes = deps.pools.volumes(volume.pool);
  const degraded = await openAloneIfDegraded(deps, volume);
  return (
    degraded ?? (replica === "alone" ? volumes.mirror?.openAlone(volume.name) : undefined) ?? volumes.open(volume.name)
  );
}

/** Returns the pool's volume that is the disk. @throws AgentError if the guest reads anything but that whole volume */
export function stoppedVolumeOf(deps: TaskDependencies, disk: TaskDisk): GuestVolume | undefined {
  const volume = volumeOf(deps, disk);
  const isWhole = disk.format === "raw" && layoutParts(disk.element).length === 0 && !hasEncryptedImage(disk.element);
  if (volume === undefined || isWhole) return volume;
  throw onlyWhileRunning(disk);
}

/** @throws AgentError unless the disk is made of files and devices that a tool can read */
export function stoppedImageOf({ policy }: TaskDependencies, disk: TaskDisk): imageFiles.ImageFile {
  if (disk.status.is === "missing") throw refusal(`its disk ${disk.target} is missing at ${disk.path}`);
  if (disk.path === undefined) throw onlyWhileRunning(disk);
  return statedImage(disk.element, policy.resolveVolume);
}

/** Estimates the size of a disk's copy. Undefined if only the running guest can read the disk. */
export async function estimateCopy({ deps, running }: DiskGuest, disk: TaskDisk): Promise<number | undefined> {
  if (disk.file === undefined) return undefined;
  const measure = async () => {
    const image = stoppedImageOf(deps, disk);
    const bytes = await imageFiles.copyBytes(image);
    // A copy skips the zeros of a raw image, also if its file system does not report them as holes.
    return disk.format === "raw" ? Math.min(bytes, (await imageFiles.sizes(image)).usedBytes) : bytes;
  };
  return running === undefined ? measure() : measure().catch(() => undefined);
}

function onlyWhileRunning({ target }: TaskDisk): Error {
  return refusal(`its disk ${target} can be read only while it runs`);
}

/** A guest that is off can leave a pool whose other host is gone, but only with this host's current replica. */
export async function openAloneIfDegraded(
  deps: TaskDependencies,
  { pool, name }: GuestVolume,
): Promise<OpenVolume | undefined> {
  const { mirror } = deps.pools.volumes(pool);
  const why = mirror?.whyNotInSync(name);
  if (mirror === undefined || why === undefined) return undefined;
  const standing = standingOf(deps.home.self, await evidenceOf(deps, name));
  if (standing === "current" || standing === "unrecorded") return mirror.openAlone(name);
  throw refusal(`${why}, and the one on ${deps.home.self} is not known to be current`);
}
