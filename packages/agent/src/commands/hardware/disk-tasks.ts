import { dirname } from "node:path";
import { leftDisks } from "@berth/domain-xml";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import { baselineFormat } from "@berth/planner";
import { imageFiles, inspectImage } from "@berth/storage";
import { fleetImageUsers } from "../shared/image-users.ts";
import { planCreation } from "../shared/job-files.ts";
import {
  type DiskGuest,
  freePath,
  type PlannedTask,
  recordAtHome,
  refusal,
  type TaskOf,
} from "../shared/task-context.ts";
import { createVolume, poolFor } from "../volumes/volume-creation.ts";

export async function newDisk(
  subject: Pick<DiskGuest, "deps" | "guest" | "jobId">,
  task: TaskOf<"new-disk">,
): Promise<PlannedTask> {
  const { deps, guest } = subject;
  const { bytes, image, pool } = task;
  if (image !== undefined) await requireFitting(image, pool === undefined ? "base" : "copy", bytes);
  if (pool !== undefined) return createVolume(subject, await deps.pools.named(pool), task);
  if (guest.includes("/")) throw refusal(`${guest} cannot be part of a file name`);
  const path = `${deps.config.volumeDir}/${guest}.qcow2`;
  await recordAtHome(deps, guest);
  // A start would take an empty image for the data of a recorded or promised guest of this name.
  const isRecorded = deps.records.get(guest)?.disks.some(({ source }) => source.place === path);
  if (!deps.hypervisors.hasMemory() || !isSharedPath(path) || isRecorded || deps.policy.guests.has(guest))
    return { sentences: [], intent: { version: 1, files: [], isBackup: false }, run: async () => {} };
  const backing = image === undefined ? undefined : { path: image, format: baselineFormat(image) ?? "qcow2" };
  return {
    sentences: [`The image ${path} is created, with ${formatBytes(bytes)}.`],
    ...(await planCreation(subject, {
      paths: [path],
      write: (draftOf) => imageFiles.createVolume(draftOf(path), bytes, backing),
    })),
  };
}

/** The image may have changed since the command was checked, and a host of release 0.4.0 has checked nothing. */
async function requireFitting(path: string, use: "base" | "copy", bytes: number): Promise<void> {
  const image = await inspectImage({ path, use }, 0);
  if (image.is === "refused") throw refusal(`${path} ${image.problem}`);
  if (image.is === "usable" && image.bytes > bytes)
    throw refusal(`a disk of ${formatBytes(bytes)} is smaller than the ${formatBytes(image.bytes)} in ${path}`);
}

export async function createDisk(subject: DiskGuest, task: TaskOf<"create-disk">): Promise<PlannedTask> {
  const { deps, guest, disks } = subject;
  const { target, bytes } = task;
  // A command of release 0.3.0 sends no id, and can attach only a file.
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

export async function useDisk({ deps, guest, next }: DiskGuest, { path }: TaskOf<"use-disk">): Promise<PlannedTask> {
  const isBase = deps.records.get(guest)?.disks.some(({ backing }) => backing.includes(path));
  const user = isBase ? guest : (await fleetImageUsers(deps, guest, [path])).get(path);
  if (user !== undefined) throw refusal(`${user} uses ${path}, and writes to it would corrupt its data`);
  if (path.endsWith(".qcow2")) await imageFiles.backingFiles(path);
  const formerTargets = leftDisks(next).flatMap(({ target, source }) => (source === path ? target : []));
  return { sentences: [], paths: [path], formerTargets, run: async () => {} };
}

/** A new image goes beside the guest's first one, so that the same hosts can reach it. */
export function imageDirectory({ deps, disks }: Pick<DiskGuest, "deps" | "disks">): string {
  const first = disks.find(({ file }) => file !== undefined)?.file;
  return first === undefined ? deps.config.volumeDir : dirname(first);
}
