/** What the tasks on a pool's volumes do with a running guest. */
import { describeSource, readDisk } from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { poolSchema } from "@berth/runtime/config/pool";
import type { Progress } from "@berth/storage/volumes";
import * as z from "zod";
import { taskOf } from "../../core/tasks.ts";
import type { Volume } from "../../pools/pool-service.ts";
import { thaw, withFrozenFileSystems } from "../shared/freeze.ts";
import { beginPause, endPause } from "../shared/job-pause.ts";
import {
  type InterruptedTask,
  refusal,
  type TaskControl,
  type TaskDependencies,
  type TaskDisk,
} from "../shared/task-context.ts";
import { SnapshotGuest } from "../snapshots/snapshot-guest.ts";

export const volumesIntent = z.object({
  version: z.literal(1),
  volumes: z.array(z.object({ pool: poolSchema, name: z.string(), target: z.string() })),
});

export type GuestVolume = z.infer<typeof volumesIntent>["volumes"][number];
export type RunningTask = Omit<InterruptedTask, "intent">;

const pauseMark = "paused-for-volumes";

export function hasVolumes(intent: unknown): boolean {
  return typeof intent === "object" && intent !== null && "volumes" in intent;
}

export function volumeOf(
  { pools }: TaskDependencies,
  { element, target }: Pick<TaskDisk, "element" | "target">,
): GuestVolume | undefined {
  const source = readDisk(element);
  const volume = source && pools.volumeAt(source);
  return volume && { ...volume, target };
}

export function diskOf({ pools }: TaskDependencies, { pool, name }: Volume) {
  return pools.volumes(pool).disk(name);
}

export function placeOf(deps: TaskDependencies, volume: Volume): string {
  return readDisk(diskOf(deps, volume))?.place ?? volume.name;
}

export function progressOf(
  { signal, onProgress }: Pick<TaskControl, "signal" | "onProgress">,
  activity: Parameters<TaskControl["onProgress"]>[1],
): Progress {
  return { signal, onProgress: (fraction) => onProgress(fraction, activity) };
}

/** Does nothing if the guest has no process on this host. */
export function ifActive(
  job: RunningTask,
  work: (images: GuestImages, subject: SnapshotGuest) => Promise<void>,
): Promise<void> {
  return SnapshotGuest.run(job, (subject) =>
    taskOf(async () => {
      const images = await subject.activeImages();
      if (images !== undefined) await work(images, subject);
    }),
  );
}

/** The mark says that the job has suspended the guest, which an operator may have done before. */
export function pause(job: RunningTask): Promise<void> {
  return ifActive(job, async (images, subject) => {
    await beginPause(subject);
    if ((await images.pauseReason()) !== undefined) return;
    await images.mark(pauseMark).set(true);
    job.check();
    await images.suspend();
  });
}

export function resume(job: RunningTask): Promise<void> {
  return ifActive(job, async (images, subject) => {
    const hasPaused = await images.mark(pauseMark).isSet();
    await endPause(subject, images, hasPaused);
    if (hasPaused) await images.mark(pauseMark).set(false);
  });
}

export async function release(job: RunningTask): Promise<void> {
  await resume(job);
  await ifActive(job, (images) => thaw(images, job.warn).then(() => images.exports.end()));
}

/** Captures each disk. Several disks show the same moment only if the guest does not execute in between. */
export function captureAll(
  job: RunningTask,
  images: GuestImages,
  captures: readonly (() => Promise<void>)[],
): Promise<void> {
  return withFrozenFileSystems(images, job.warn, async () => {
    if (captures.length > 1) await pause(job);
    const results = captures.map((capture) => capture());
    await Promise.allSettled(results);
    await resume(job);
    await Promise.all(results);
  });
}

export async function awaitMirror(
  images: GuestImages,
  { target }: GuestVolume,
  { onProgress, signal }: Pick<TaskControl, "onProgress" | "signal">,
): Promise<void> {
  if ((await images.overlays.awaitCommit({ target }, onProgress, signal)) === "ended")
    throw refusal(`the copy of ${target} has failed; check the space and the health of the pool`);
}

export function endMirrors(job: RunningTask, volumes: readonly GuestVolume[]): Promise<void> {
  return ifActive(job, async ({ mirrors }) => {
    for (const volume of volumes)
      if ((await mirrors.destinationOf(volume.target)) === describeSource(diskOf(job.deps, volume)))
        await mirrors.end(volume.target);
  });
}
