/** Creates volumes in pools: empty, from an image, or as copies of a guest's disks. */

import {
  childNamed,
  hasEncryptedImage,
  newElement,
  textOf,
  volumeName,
  withChild,
  writeInline,
} from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { formatBytes } from "@berth/model";
import { isPoolHost, isSameStorage, type Pool, poolSource } from "@berth/runtime/config/pool";
import { imageFiles } from "@berth/storage";
import type { VolumeMark } from "@berth/storage/volumes";
import {
  estimateCopy,
  openAloneIfDegraded,
  openStoppedDisk,
  stoppedImageOf,
  stoppedVolumeOf,
  withExport,
} from "../shared/disk-export.ts";
import { requireSpace, withinReserve } from "../shared/free-space.ts";
import { readIntent } from "../shared/job-files.ts";
import { guestIdOf } from "../shared/own-volumes.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  type PlannedTask,
  refusal,
  type TaskDependencies,
  type TaskDisk,
  type TaskOf,
} from "../shared/task-context.ts";
import { unusedVolumes } from "./volume-deletion.ts";
import {
  diskOf,
  endMirrors,
  type GuestVolume,
  placeOf,
  progressOf,
  type RunningTask,
  release,
  volumeOf,
  volumesIntent,
} from "./volume-guest.ts";

export interface NewVolume extends GuestVolume {
  readonly bytes: number;
  /** How much of a thin pool it takes at once. */
  readonly usedBytes: number;
  /** The guest that the volume's mark names. */
  readonly owner: Pick<VolumeMark, "guest" | "uuid" | "id">;
}

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;

/** Returns the pool for a disk beside `sibling` or for its copy. Undefined for a file outside the pools, which goes into its directory. */
export async function poolFor(
  deps: TaskDependencies,
  named: string | undefined,
  sibling?: TaskDisk,
): Promise<Pool | undefined> {
  if (named !== undefined) return deps.pools.named(named);
  const pool = sibling && (volumeOf(deps, sibling)?.pool ?? deps.pools.directoryOf(sibling.file));
  // The hosts create replicas only in a declared pool.
  return pool && deps.pools.volumes(pool).mirror && !deps.pools.declarationOf(pool) ? undefined : pool;
}

export function requireHosts({ pools }: TaskDependencies, pool: Pool): void {
  const { hosts = [], members = [] } = pools.volumes(pool).mirror ?? {};
  const former = hosts.find((host) => !members.includes(host));
  if (former !== undefined)
    throw refusal(
      `${former} has left the fleet, so ${poolSource(pool)} has only one host; add another pool, and move the guests there with \`berth set GUEST --pool POOL\``,
    );
}

export async function requireRoom(deps: TaskDependencies, volumes: readonly NewVolume[]): Promise<void> {
  for (const [source, there] of Map.groupBy(volumes, ({ pool }) => poolSource(pool))) {
    const { pool } = there[0] as NewVolume;
    if (!isPoolHost(pool, deps.home.self))
      throw refusal(`${deps.home.self} is not a host of that pool; move the guest to one first`);
    for (const each of there) requireHosts(deps, each.pool);
    const storage = deps.pools.volumes(pool);
    const space = await storage.space();
    if (space === undefined) continue;
    const bytes = there.reduce((sum, each) => sum + storage.takenBytes(each, space), 0);
    if (space.freeBytes < bytes)
      throw refusal(`${source} has ${formatBytes(space.freeBytes)} free, and needs ${formatBytes(bytes)}`);
    if (storage.capabilities.directory !== undefined) await requireSpace(storage.capabilities.directory, bytes);
  }
}

/** Creates the volumes and fills them. A copy ends at a directory's reserve. */
export async function createAndFill(
  job: RunningTask,
  volumes: readonly NewVolume[],
  fill: (job: RunningTask) => Promise<void>,
): Promise<void> {
  const { pools } = job.deps;
  for (const [index, { pool, name, bytes, owner }] of volumes.entries()) {
    job.signal.throwIfAborted();
    const mark = { fleet: pools.fleetMark, pool: pools.declarationOf(pool)?.name, ...owner };
    const onProgress = (fraction: number) => job.onProgress((index + fraction) / volumes.length, "zeroing");
    await pools.volumes(pool).create(name, bytes, mark, { signal: job.signal, onProgress });
  }
  const directories = new Set(volumes.flatMap(({ pool }) => pools.volumes(pool).capabilities.directory ?? []));
  await withinReserve(directories, job.signal, (signal) => fill({ ...job, ...progressOf(job, "copying"), signal }));
  job.signal.throwIfAborted();
}

/** A replica that stays primary for a running guest is listed among its disks, so that it is demoted when that leaves. */
export async function seal({ deps, guest }: RunningTask, volume: GuestVolume, isInUse: boolean): Promise<void> {
  await deps.pools.volumes(volume.pool).seal(volume.name, isInUse);
  if (!isInUse || deps.pools.volumes(volume.pool).mirror === undefined) return;
  const xml = `<domain><devices>${writeInline(diskOf(deps, volume))}</devices></domain>`;
  await deps.diskAccess.use(guest, "start", (acquire) => acquire(xml));
}

export function hostsSentence({ pools }: TaskDependencies, guest: string, pool: Pool): string[] {
  const { mirror } = pools.volumes(pool);
  return mirror === undefined ? [] : [`${guest} can then run only on ${mirror.hosts.join(" and ")}.`];
}

function ownerOf({
  deps,
  guest,
  next,
}: Pick<DiskGuest, "deps" | "guest"> & Partial<Pick<DiskGuest, "next">>): NewVolume["owner"] {
  const uuid = next && childNamed(next, "uuid");
  return { guest, uuid: uuid && textOf(uuid), id: guestIdOf(deps, guest) };
}

export function beginMirror(deps: TaskDependencies, running: GuestImages, volume: GuestVolume): Promise<void> {
  const { bytesPerSecond } = deps.pools.volumes(volume.pool).capabilities;
  return running.mirrors.begin(volume.target, diskOf(deps, volume), bytesPerSecond);
}

/** Plans the first disk of a new guest, or a further one. `xml` is the disk without a serial number. */
export async function createVolume(
  subject: Subject & Partial<Pick<DiskGuest, "running" | "next">>,
  pool: Pool,
  { bytes, id = subject.jobId, ...task }: TaskOf<"new-disk" | "create-disk">,
): Promise<PlannedTask> {
  const { deps, guest } = subject;
  const target = task.kind === "new-disk" ? "vda" : task.target;
  const image =
    task.kind === "new-disk" && task.image !== undefined ? await imageFiles.standalone(task.image) : undefined;
  const volume = {
    pool,
    target,
    bytes,
    name: volumeName(guest, target, id),
    usedBytes: image ? await imageFiles.copyBytes(image) : 0,
    owner: task.kind === "new-disk" ? { guest, uuid: task.guestId, id: task.guestId } : ownerOf(subject),
  };
  await requireRoom(deps, [volume]);
  return {
    needsUefi: image && (await (await deps.hypervisors.of(guest)).efiImages([image.path])).size > 0,
    sentences: [
      `The volume ${placeOf(deps, volume)} is created${image ? ` from ${image.path}` : ""}, with ${formatBytes(bytes)}.`,
      ...hostsSentence(deps, guest, pool),
    ],
    places: [placeOf(deps, volume)],
    xml: writeInline(withChild(diskOf(deps, volume), newElement("target", { dev: target, bus: "virtio" }))),
    intent: { version: 1, volumes: [volume] },
    async run(control) {
      const job = { ...subject, ...control };
      await createAndFill(job, [volume], async (filling) => image && copyInto(filling, image, volume));
      await seal(job, volume, subject.running !== undefined);
    },
  };
}

export async function copyInto(
  { deps, onProgress, signal }: RunningTask,
  from: imageFiles.ImageFile,
  { pool, name }: GuestVolume,
) {
  const volumes = deps.pools.volumes(pool);
  await using to = await volumes.open(name);
  await imageFiles.copyInto(from, to, onProgress, signal, volumes.capabilities.bytesPerSecond);
}

/** Describes the volume that takes a copy of the disk. */
export async function copyOf(
  subject: DiskGuest,
  disk: TaskDisk,
  pool: Pool,
  name: string,
  owner = ownerOf(subject),
): Promise<NewVolume> {
  const { deps, guest, running } = subject;
  const { target, file } = disk;
  if (hasEncryptedImage(disk.element))
    throw refusal(`the disk ${target} of ${guest} is encrypted, and its copy would not be`);
  const volume = running ? undefined : stoppedVolumeOf(deps, disk);
  const bytes = running
    ? await running.capacityBytes(target)
    : volume
      ? await deps.pools.volumes(volume.pool).size(volume.name)
      : file && (await imageFiles.sizes(stoppedImageOf(deps, disk))).bytes;
  if (typeof bytes !== "number") throw refusal(`${target} is in no pool, so it can be copied only while ${guest} runs`);
  if (volume !== undefined) await openAloneIfDegraded(deps, volume);
  return { pool, name, target, bytes, owner, usedBytes: (await estimateCopy(subject, disk)) ?? bytes };
}

/** Extends the plan of a clone's files, of which it may have none, by the volumes that are copied before them. */
export function withVolumes(subject: DiskGuest, files: PlannedTask, volumes: readonly NewVolume[]): PlannedTask {
  const hasFiles = Boolean(files.paths?.length);
  return {
    ...files,
    places: volumes.map((volume) => placeOf(subject.deps, volume)),
    intent: { ...(hasFiles && files.intent), version: 1, volumes },
    async run(control) {
      await copyDisksTo(subject, { ...subject, ...control }, volumes);
      if (hasFiles) await files.run({ ...control, save: (intent) => control.save({ ...intent, volumes }) });
    },
  };
}

/** Copies the guest's disks as they are at one moment. */
export async function copyDisksTo(
  { running, disks }: DiskGuest,
  job: RunningTask,
  volumes: readonly NewVolume[],
): Promise<void> {
  const { deps } = job;
  const copyEach = async (
    { signal, onProgress }: RunningTask,
    copy: (volume: NewVolume, part: RunningTask) => Promise<void>,
  ) => {
    for (const [index, volume] of volumes.entries())
      await copy(volume, { ...job, signal, onProgress: (fraction) => onProgress((index + fraction) / volumes.length) });
  };
  const copyStopped = async (volume: NewVolume, part: RunningTask) => {
    const disk = disks.find(({ target }) => target === volume.target) as TaskDisk;
    await using opened = await openStoppedDisk(deps, disk, "promoted");
    await copyInto(part, opened, volume);
  };
  const targets = volumes.map(({ target }) => target);
  await createAndFill(job, volumes, (filling) =>
    running === undefined
      ? copyEach(filling, copyStopped)
      : withExport(filling, running, targets, (exported, signal) =>
          copyEach({ ...filling, signal }, (volume, part) =>
            copyInto(part, exported.get(volume.target) as imageFiles.ImageFile, volume),
          ),
        ),
  );
  for (const volume of volumes) await seal(job, volume, false);
}

export function isInPool(deps: TaskDependencies, disk: TaskDisk, pool: Pool): boolean {
  const { directory } = deps.pools.volumes(pool).capabilities;
  if (directory !== undefined) return disk.file?.replace(/\/[^/]*$/, "") === directory;
  const present = volumeOf(deps, disk)?.pool;
  // A DRBD pool that was added again with other addresses takes its volumes over by a move.
  const linksOf = (each: Pool) =>
    "hosts" in each
      ? each.hosts
          .map(({ address }) => address)
          .sort()
          .join()
      : "";
  return present !== undefined && isSameStorage(present, pool) && linksOf(present) === linksOf(pool);
}

/** No policy has named the volumes yet, so an interrupted creation is always taken back. */
export async function discardVolumes(subject: InterruptedTask): Promise<"undone"> {
  const { volumes } = readIntent(volumesIntent, subject);
  await release(subject);
  await endMirrors(subject, volumes);
  for (const { pool, name } of await unusedVolumes(subject, volumes, undefined))
    await subject.deps.pools.volumes(pool).remove(name);
  return "undone";
}

/** Recovers a task that creates volumes. */
export const volumeCreation = {
  recover: discardVolumes,
  undo: async (subject: InterruptedTask) => void (await discardVolumes(subject)),
};
