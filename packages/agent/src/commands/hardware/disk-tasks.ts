import { dirname } from "node:path";
import { diskDevice, leftDisks, writeInline } from "@berth/domain-xml";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import { imageFiles } from "@berth/storage";
import { promiseOf } from "../../core/tasks.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import { planCreation } from "../shared/job-files.ts";
import { type DiskGuest, freePath, type PlannedTask, refusal, type TaskOf } from "../shared/task-context.ts";
import { createVolume, poolFor } from "../volumes/volume-creation.ts";

export async function createDisk(subject: DiskGuest, task: TaskOf<"create-disk">): Promise<PlannedTask> {
  const { deps, guest, disks } = subject;
  const { target, bytes } = task;
  // A stored job of release 0.3.0 has no id, and can attach only a file.
  const pool = task.id === undefined ? undefined : await poolFor(deps, task.pool, disks[0]);
  if (pool !== undefined) return createVolume(subject, pool, task);
  const path = await freePath(deps, `${imageDirectory(subject)}/${guest}-${target}`);
  if (disks.length > 0 && disks.every(({ shared }) => shared) && !isSharedPath(path))
    throw refusal(
      `${path} would be local, so ${guest} could no longer fail over; use --pool, or put volume_dir on shared storage`,
    );
  return {
    sentences: [`The empty image ${path} is created, with ${formatBytes(bytes)}.`],
    ...(await planCreation(subject, {
      paths: [path],
      write: (draftOf) => imageFiles.createVolume(draftOf(path), bytes),
    })),
  };
}

export async function useDisk(
  { deps, guest, next }: DiskGuest,
  { path, target }: TaskOf<"use-disk">,
): Promise<PlannedTask> {
  const isBase = deps.records.get(guest)?.disks.some(({ backing }) => backing.includes(path));
  const user = isBase ? guest : (await fleetImageUsers(deps, guest, [path])).get(path);
  if (user !== undefined) throw refusal(`${user} uses ${path}, and writes to it would corrupt its data`);
  const disk = writeInline(diskDevice(target, path, path.endsWith(".qcow2") ? "qcow2" : "raw"));
  const unfit = await promiseOf(deps.startCheck.addedDiskObstacle(guest, disk));
  if (unfit !== undefined) throw refusal(`${guest} cannot get that image: ${unfit.why}`);
  if (path.endsWith(".qcow2")) await imageFiles.backingFiles(path);
  const formerTargets = leftDisks(next).flatMap(({ target, source }) => (source === path ? target : []));
  return { sentences: [], paths: [path], formerTargets, run: async () => {} };
}

/** A new image goes beside the guest's first one, so that the same hosts can reach it. */
export function imageDirectory({ deps, disks }: Pick<DiskGuest, "deps" | "disks">): string {
  const first = disks.find(({ file }) => file !== undefined)?.file;
  return first === undefined ? deps.config.volumeDir : dirname(first);
}
