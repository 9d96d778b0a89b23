import { dirname } from "node:path";
import { formatBytes } from "@berth/model";
import { imageFiles } from "@berth/storage";
import { isSharedPath } from "../../policy/shared-path.ts";
import { fleetImageUsers } from "./image-users.ts";
import { freePath, type PlannedTask, refusal, type TaskGuest, type TaskOf } from "./task-context.ts";

export async function growDisk(
  { guest, images, disks, isActive }: TaskGuest,
  { target, bytes }: TaskOf<"grow-disk">,
): Promise<PlannedTask> {
  const disk = disks.find((each) => each.target === target);
  if (disk === undefined) throw refusal(`${guest} has no writable disk ${target}`);
  const { file, format } = disk;
  if (file === undefined && !isActive)
    throw refusal(`${target} is not a file, so it can grow only while ${guest} runs`);
  const now = await images.capacityBytes(target);
  if (bytes < now)
    throw refusal(
      `${target} has ${formatBytes(now)}, and no disk shrinks, because the data beyond the new size would be lost`,
    );
  if (bytes === now) return { sentences: [], run: async () => {} };
  return {
    sentences: [
      `The disk ${target} grows from ${formatBytes(now)} to ${formatBytes(bytes)}. This applies now; grow its partition and file system in the guest.`,
      ...(disk.path?.startsWith("/dev/") ? [`${disk.path} must already have that size, as after \`lvextend\`.`] : []),
    ],
    run: () =>
      isActive || file === undefined ? images.resize(target, bytes) : imageFiles.grow({ path: file, format }, bytes),
  };
}

export async function createDisk(subject: TaskGuest, { target, bytes }: TaskOf<"create-disk">): Promise<PlannedTask> {
  const { deps, guest, disks } = subject;
  const path = await freePath(deps, `${imageDirectory(subject)}/${guest}-${target}`);
  if (disks.length > 0 && disks.every(({ shared }) => shared) && !isSharedPath(path))
    throw refusal(`${path} would be local, so ${guest} could no longer fail over; put volume_dir on shared storage`);
  return {
    sentences: [`The empty image ${path} is created, with ${formatBytes(bytes)}.`],
    paths: [path],
    run: () => imageFiles.create(path, bytes),
  };
}

export async function useDisk({ deps, guest }: TaskGuest, { path }: TaskOf<"use-disk">): Promise<PlannedTask> {
  const isBase = deps.records.get(guest)?.disks.some(({ backing }) => backing.includes(path));
  const user = isBase ? guest : (await fleetImageUsers(deps, guest, [path])).get(path);
  if (user !== undefined) throw refusal(`${user} uses ${path}, and writes to it would corrupt its data`);
  if (path.endsWith(".qcow2")) await imageFiles.sizes({ path, format: "qcow2" });
  return { sentences: [], paths: [path], run: async () => {} };
}

/** A new image goes beside the guest's first one, so that the same hosts can reach it. */
export function imageDirectory({ deps, disks }: TaskGuest): string {
  const first = disks.find(({ file }) => file !== undefined)?.file;
  return first === undefined ? deps.config.volumeDir : dirname(first);
}
