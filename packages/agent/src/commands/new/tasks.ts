import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import { baselineFormat } from "@berth/planner";
import { imageFiles, inspectImage } from "@berth/storage";
import { fileCreation } from "../shared/file-recovery.ts";
import { planCreation } from "../shared/job-files.ts";
import {
  type PlannedTask,
  recordAtHome,
  refusal,
  type TaskOf,
  type TaskRows,
  type TaskSubject,
} from "../shared/task-context.ts";
import { planner } from "../shared/task-planners.ts";
import { createVolume, volumeCreation } from "../volumes/volume-creation.ts";

export const newGuestTasks: TaskRows<"new-disk"> = {
  "new-disk": {
    plan: planner(newDisk),
    text: (guest) => `create the disk of ${guest}`,
    recovery: fileCreation,
    volumeRecovery: volumeCreation,
  },
};

async function newDisk(subject: TaskSubject, task: TaskOf<"new-disk">): Promise<PlannedTask> {
  const { deps, guest } = subject;
  const { bytes, image, pool } = task;
  if (image !== undefined) await requireFitting(image, pool === undefined ? "base" : "copy", bytes);
  if (pool !== undefined) return createVolume(subject, await deps.pools.named(pool), task);
  const { file = `${guest}.qcow2` } = task;
  if (file.includes("/")) throw refusal(`${guest} cannot be part of a file name`);
  const path = `${deps.config.volumeDir}/${file}`;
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

/** The image may have changed since the command was checked. */
async function requireFitting(path: string, use: "base" | "copy", bytes: number): Promise<void> {
  const image = await inspectImage({ path, use }, 0);
  if (image.is === "refused") throw refusal(`${path} ${image.problem}`);
  if (image.is === "usable" && image.bytes > bytes)
    throw refusal(`a disk of ${formatBytes(bytes)} is smaller than the ${formatBytes(image.bytes)} in ${path}`);
}
