import { isEncrypted } from "@berth/domain-xml";
import { formatBytes, guestWord } from "@berth/model";
import { requireStorage } from "@berth/records/jobs/storage/job-files";
import { reasonOf } from "@berth/runtime/agent-error";
import { imageFiles, layoutParts, toolsWith } from "@berth/storage";
import { z } from "zod";
import { promiseOf } from "../../core/tasks.ts";
import { stoppedImageOf } from "../shared/disk-export.ts";
import { describeFiles, filePorts, filesIntent, readIntent } from "../shared/job-files.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  lvmHint,
  openIfActive,
  type PlannedTask,
  refusal,
  type TaskOf,
} from "../shared/task-context.ts";
import { growVolume } from "../volumes/volume-growth.ts";
import { volumeOf } from "../volumes/volume-guest.ts";

/** `files` is empty if the disk is not a file. */
const growthIntent = filesIntent.extend({ format: z.string() });

export async function growDisk(subject: DiskGuest, { target, bytes }: TaskOf<"grow-disk">): Promise<PlannedTask> {
  const { deps, guest, running, disks } = subject;
  const disk = disks.find((each) => each.target === target);
  if (disk === undefined) throw refusal(`${guest} has no writable disk ${target}`);
  const { file, element } = disk;
  if (layoutParts(element).includes("slices"))
    throw refusal(`${target} is only a part of its file or device, so it cannot grow; change its <slices> instead`);
  const volume = disk.format === "raw" && !isEncrypted(element) ? volumeOf(deps, disk) : undefined;
  if (volume !== undefined && (running === undefined || !deps.pools.volumes(volume.pool).capabilities.isGrownByQemu))
    return growVolume(subject, volume, bytes);
  if (running === undefined && file === undefined)
    throw refusal(`${target} is not a file, so it can grow only while ${guest} runs`);
  const image =
    running === undefined && !isEncrypted(element)
      ? stoppedImageOf(deps, disk)
      : { path: file ?? "", format: isEncrypted(element) && disk.format === "raw" ? "luks" : disk.format };
  const now = running ? await running.capacityBytes(target) : (await imageFiles.sizes(image)).bytes;
  if (bytes < now)
    throw refusal(
      `${target} has ${formatBytes(now)}, and no disk shrinks, because the data beyond the new size would be lost`,
    );
  const files = await describeFiles(deps, file === undefined ? [] : [file]);
  const recovery = { intent: { version: 1, files, format: image.format }, isLocal: !disk.shared };
  if (bytes === now) return { ...recovery, sentences: [], run: async () => {} };
  if (running === undefined && isEncrypted(element) && image.format !== "luks")
    throw refusal(`${target} is an encrypted ${image.format} image, so it can grow only while ${guest} runs`);
  return {
    ...recovery,
    sentences: [
      `The disk ${target} grows from ${formatBytes(now)} to ${formatBytes(bytes)}. This applies now; grow its partition and file system in the guest.`,
      ...(disk.path?.startsWith("/dev/")
        ? [`${disk.path} must already have that size${lvmHint(disk.path, `lvextend --size ${bytes / 2 ** 20}M`)}.`]
        : []),
    ],
    run: () => (running ? running.resize(target, bytes) : imageFiles.grow(image, bytes)),
  };
}

/** A disk gets its new size in one step, so there is nothing to clean up. */
export async function recoverGrowth(subject: InterruptedTask, { target, bytes }: TaskOf<"grow-disk">) {
  const { deps, guest } = subject;
  const { files, format } = readIntent(growthIntent, subject);
  const resultAt = (now: number): "done" | "undone" => (now < bytes ? "undone" : "done");
  const unknown = (why: string) => {
    const problem = `the size of ${target} is unknown while ${guest} is off, because ${why}`;
    if (!deps.recorder.machine.home.isKeptOff(guest)) throw refusal(problem);
    const command = `berth set ${guestWord(guest)} --disk ${target}=${Math.ceil(bytes / 2 ** 20)}M`;
    return { kept: `${problem}; once it runs, use \`${command}\`` };
  };
  await using running = await openIfActive(deps, guest);
  if (running !== undefined) return resultAt(await running.capacityBytes(target));
  const path = files[0]?.path;
  if (path === undefined) return unknown("it is not a file");
  if (toolsWith("resize", path).length > 0) throw refusal(`qemu-img is still growing ${path}`);
  await promiseOf(requireStorage(filePorts(deps), files));
  return imageFiles.sizes({ path, format }).then(
    (found) => resultAt(found.bytes),
    (error: unknown) => unknown(reasonOf(error)),
  );
}
