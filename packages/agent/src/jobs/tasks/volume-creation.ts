/** Creates volumes in pools: empty, from an image, or as copies of a guest's disks. */
import { isDeepStrictEqual } from "node:util";
import { hasEncryptedImage, newElement, volumeName, withChild, writeInline } from "@berth/domain-xml";
import { formatBytes } from "@berth/model";
import { isPoolHost, type Pool, poolSource } from "@berth/runtime/config/pool";
import { imageFiles } from "@berth/storage";
import type { OpenVolume } from "@berth/storage/volumes";
import { requireSpace, withinReserve } from "./free-space.ts";
import { readIntent } from "./job-files.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  type PlannedTask,
  refusal,
  type TaskDependencies,
  type TaskDisk,
  type TaskOf,
} from "./task-context.ts";
import { unusedVolumes } from "./volume-deletion.ts";
import {
  awaitMirror,
  captureAll,
  diskOf,
  endMirrors,
  type GuestVolume,
  placeOf,
  type RunningTask,
  release,
  volumeOf,
  volumesIntent,
} from "./volume-guest.ts";

export interface NewVolume extends GuestVolume {
  readonly bytes: number;
  /** How much of a thin pool it takes at once. */
  readonly usedBytes: number;
}

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;

/** Returns the pool for a disk beside `sibling` or for its copy. Undefined for a file, which goes into its directory. */
export async function poolFor(
  deps: TaskDependencies,
  named: string | undefined,
  sibling?: TaskDisk,
): Promise<Pool | undefined> {
  if (named !== undefined) return deps.pools.named(named);
  const pool = sibling && volumeOf(deps, sibling)?.pool;
  return pool?.type === "drbd" && !deps.pools.isDeclared(pool) ? undefined : pool;
}

export async function requireRoom({ pools, home }: TaskDependencies, volumes: readonly NewVolume[]): Promise<void> {
  for (const [source, there] of Map.groupBy(volumes, ({ pool }) => poolSource(pool))) {
    const { pool } = there[0] as NewVolume;
    if (!isPoolHost(pool, home.self))
      throw refusal(`${home.self} is not a host of that pool; move the guest to one first`);
    const bytes = there.reduce((sum, each) => sum + (pool.type === "drbd" ? each.bytes : each.usedBytes), 0);
    const free = (await pools.volumes(pool).space())?.freeBytes ?? bytes;
    if (free < bytes) throw refusal(`${source} has ${formatBytes(free)} free, and needs ${formatBytes(bytes)}`);
    if (pool.type === "dir") await requireSpace(pool.path, bytes);
  }
}

/** Creates the volumes and fills them. A copy ends at a directory's reserve. */
export async function createAndFill(
  job: RunningTask,
  volumes: readonly NewVolume[],
  fill: (job: RunningTask) => Promise<void>,
): Promise<void> {
  for (const { pool, name, bytes } of volumes) {
    job.signal.throwIfAborted();
    await job.deps.pools.volumes(pool).create(name, bytes, job.deps.pools.fleetMark);
  }
  const directories = new Set(volumes.flatMap(({ pool }) => (pool.type === "dir" ? pool.path : [])));
  await withinReserve(directories, job.signal, (signal) => fill({ ...job, signal }));
  job.signal.throwIfAborted();
}

/** A replica that stays primary for a running guest is listed among its disks, so that it is demoted when that leaves. */
export async function seal({ deps, guest }: RunningTask, volume: GuestVolume, isInUse: boolean): Promise<void> {
  await deps.pools.volumes(volume.pool).seal(volume.name, isInUse);
  if (!isInUse || volume.pool.type !== "drbd") return;
  const xml = `<domain><devices>${writeInline(diskOf(deps, volume))}</devices></domain>`;
  await deps.diskAccess.use(guest, "start", (acquire) => acquire(xml));
}

export function hostsSentence(guest: string, pool: Pool): string[] {
  return pool.type === "drbd"
    ? [`${guest} can then run only on ${pool.hosts.map(({ host }) => host).join(" and ")}.`]
    : [];
}

/** Plans the first disk of a new guest, or a further one. `xml` is the disk without a serial number. */
export async function createVolume(
  subject: Subject & Partial<Pick<DiskGuest, "running">>,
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
  };
  await requireRoom(deps, [volume]);
  return {
    needsUefi: image && (await (await deps.hypervisors.of(guest)).efiImages([image.path])).size > 0,
    sentences: [
      `The volume ${placeOf(deps, volume)} is created${image ? ` from ${image.path}` : ""}, with ${formatBytes(bytes)}.`,
      ...hostsSentence(guest, pool),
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

async function copyInto(
  { deps, onProgress, signal }: RunningTask,
  from: Omit<OpenVolume, symbol>,
  { pool, name }: GuestVolume,
) {
  await using to = await deps.pools.volumes(pool).open(name);
  await imageFiles.copyInto(from, to, onProgress, signal);
}

/** Describes the volume that takes a copy of the disk. */
export async function copyOf(
  { deps, guest, running }: DiskGuest,
  disk: TaskDisk,
  pool: Pool,
  name: string,
): Promise<NewVolume> {
  const { target, file, format } = disk;
  if (hasEncryptedImage(disk.element))
    throw refusal(`the disk ${target} of ${guest} is encrypted, and its copy would not be`);
  const [volume, image] = [volumeOf(deps, disk), file === undefined ? undefined : { path: file, format }];
  const bytes = running
    ? await running.capacityBytes(target)
    : volume && format === "raw"
      ? await deps.pools.volumes(volume.pool).size(volume.name)
      : image && (await imageFiles.sizes(image)).bytes;
  if (bytes === undefined) throw refusal(`${target} is in no pool, so it can be copied only while ${guest} runs`);
  return { pool, name, target, bytes, usedBytes: image ? await imageFiles.copyBytes(image) : bytes };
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
async function copyDisksTo(
  { running, disks }: DiskGuest,
  job: RunningTask,
  volumes: readonly NewVolume[],
): Promise<void> {
  const { deps } = job;
  await createAndFill(job, volumes, async ({ signal }) => {
    for (const [index, volume] of volumes.entries()) {
      const part = {
        ...job,
        signal,
        onProgress: (fraction: number) => job.onProgress((index + fraction) / volumes.length),
      };
      if (running !== undefined) {
        await running.mirrors.begin(volume.target, diskOf(deps, volume));
        await awaitMirror(running, volume, part);
        continue;
      }
      const disk = disks.find(({ target }) => target === volume.target) as TaskDisk;
      const original = volumeOf(deps, disk);
      await using opened = original && (await deps.pools.volumes(original.pool).open(original.name));
      await copyInto(part, opened ?? { path: disk.file ?? "", format: disk.format }, volume);
    }
    if (running !== undefined)
      await captureAll(
        job,
        running,
        volumes.map(
          ({ target }) =>
            () =>
              running.mirrors.end(target),
        ),
      );
  });
  for (const volume of volumes) await seal(job, volume, false);
}

export function isInPool(deps: TaskDependencies, disk: TaskDisk, pool: Pool): boolean {
  if (pool.type === "dir") return disk.file?.replace(/\/[^/]*$/, "") === pool.path;
  const present = volumeOf(deps, disk)?.pool;
  const where = (each: Pool) => [
    poolSource(each),
    each.type === "drbd" && each.hosts,
    each.type === "rbd" && each.servers,
  ];
  return present !== undefined && isDeepStrictEqual(where(present), where(pool));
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
