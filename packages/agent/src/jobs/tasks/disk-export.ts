/** Gives a task read-only access to a guest's disks, in a way that never makes the guest wait for the reader. */
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { standingOf } from "@berth/records/jobs/storage/replica-repair";
import type { imageFiles } from "@berth/storage";
import { serveImage } from "@berth/storage/backups";
import type { OpenVolume } from "@berth/storage/volumes";
import type { ExportedDisks } from "../../backups/disk-exports.ts";
import { withFrozenFileSystems } from "./freeze.ts";
import { type DiskGuest, refusal, type TaskControl, type TaskDependencies, type TaskDisk } from "./task-context.ts";
import { evidenceOf } from "./volume-evidence.ts";
import { type GuestVolume, volumeOf } from "./volume-guest.ts";

/**
 * Exports the disks of a running guest as they are at one moment, with frozen file systems if it has a guest agent.
 * @param atMoment runs before they are thawed
 */
export function withExport<Result>(
  { deps, guest, signal, warn }: Pick<DiskGuest, "deps" | "guest"> & Pick<TaskControl, "signal" | "warn">,
  images: GuestImages,
  targets: readonly string[],
  use: (disks: ExportedDisks, signal: AbortSignal) => Promise<Result>,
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
  const open = async () => {
    const volume = volumeOf(deps, disk);
    const volumes = volume && deps.pools.volumes(volume.pool);
    if (volume === undefined || volumes === undefined) return undefined;
    const opened = (await openAloneIfDegraded(deps, volume)) ?? volumes.mirror?.openAlone(volume.name);
    return opened ?? volumes.open(volume.name);
  };
  await using opened = await open();
  const { path, target, format, status } = disk;
  if (opened === undefined ? path === undefined || status.is === "missing" : format !== "raw")
    throw refusal(`its disk ${target} can be read only while it runs`);
  const result = await serveImage(opened ?? { path: path ?? "", format }, signal, use);
  // A replica may have failed meanwhile, or become the target of a resync.
  await using _again = await open();
  return result;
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
