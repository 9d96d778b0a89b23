import { formatBytes } from "@berth/model";
import { growthObstacle } from "@berth/records/jobs/storage/volume-steps";
import { readIntent } from "../shared/job-files.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  type PlannedTask,
  refusal,
  type TaskOf,
} from "../shared/task-context.ts";
import { requireHosts } from "./volume-creation.ts";
import { type GuestVolume, ifActive, progressOf, type RunningTask, volumesIntent } from "./volume-guest.ts";

export async function growVolume(subject: DiskGuest, volume: GuestVolume, bytes: number): Promise<PlannedTask> {
  const { deps, running } = subject;
  const { target, pool, name } = volume;
  const size = await deps.pools.volumes(pool).size(name);
  if (bytes < size)
    throw refusal(
      `${target} has ${formatBytes(size)}, and no disk shrinks, because the data beyond the new size would be lost`,
    );
  const now = (await running?.capacityBytes(target)) ?? size;
  const mirror = bytes > size ? deps.pools.volumes(pool).mirror : undefined;
  const obstacle = mirror && growthObstacle(subject.guest, await mirror.surveyGrowth(name, bytes));
  if (obstacle !== undefined) throw refusal(`${target} cannot grow, because ${obstacle}`);
  requireHosts(deps, pool);
  const sentence = `The disk ${target} grows from ${formatBytes(now)} to ${formatBytes(bytes)}. This applies now; grow its partition and file system in the guest.`;
  return {
    sentences: now === bytes ? [] : [sentence],
    delay: mirror?.whyNotInSync(name),
    intent: { version: 1, volumes: [volume] },
    run: (control) => grow({ ...subject, ...control }, volume, bytes),
  };
}

/** Once one host of a mirrored volume states the new size, the growth is completed, because both must state the same. */
export async function recoverVolumeGrowth(
  subject: InterruptedTask,
  { bytes }: TaskOf<"grow-disk">,
): Promise<"done" | "undone"> {
  for (const volume of readIntent(volumesIntent, subject).volumes) {
    if (await subject.deps.pools.volumes(volume.pool).mirror?.abandonGrowth(volume.name, bytes)) return "undone";
    await grow(subject, volume, bytes);
  }
  return "done";
}

async function grow(job: RunningTask, { pool, name, target }: GuestVolume, bytes: number): Promise<void> {
  const volumes = job.deps.pools.volumes(pool);
  await volumes.grow(name, bytes, progressOf(job, "zeroing"));
  await ifActive(job, async (images) => images.resize(target, await volumes.size(name)));
}
