import { dirname } from "node:path";
import {
  clonedDefinition,
  cloneObstacle,
  cloudSeedOf,
  firmwareLocations,
  hasEncryptedImage,
  volumeName,
  writeXml,
  writtenDisks,
  writtenShares,
} from "@berth/domain-xml";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import { imageFiles, runTool } from "@berth/storage";
import type { ExportedDisks } from "../backups/disk-exports.ts";
import { imageDirectory } from "../hardware/disk-tasks.ts";
import { estimateCopy, stoppedImageOf, withExport } from "../shared/disk-export.ts";
import { requireSpace, withinReserve } from "../shared/free-space.ts";
import { planCreation } from "../shared/job-files.ts";
import {
  type DiskGuest,
  freePath,
  inspect,
  type PlannedTask,
  refusal,
  type TaskControl,
  type TaskDisk,
  type TaskOf,
} from "../shared/task-context.ts";
import {
  copyOf,
  hostsSentence,
  type NewVolume,
  poolFor,
  requireRoom,
  withVolumes,
} from "../volumes/volume-creation.ts";
import { diskOf, placeOf } from "../volumes/volume-guest.ts";

interface Copy extends TaskDisk {
  readonly to: string;
  readonly bytes: number;
}

export async function cloneGuest(subject: DiskGuest, task: TaskOf<"clone">): Promise<PlannedTask> {
  const { deps, guest, running, next: original } = subject;
  const { name, uuid } = task;
  const disks = clonedDisks(subject);
  const volumes = await planVolumes(subject, disks, task);
  const copies = volumes.length > 0 ? [] : await planCopies(subject, disks, name);
  const places = [...copies, ...volumes.map((each) => ({ ...each, to: placeOf(deps, each), bytes: each.usedBytes }))];
  // The variables go beside the disks, so that every host which can start the clone finds them.
  const nvram = await freePath(deps, `${imageDirectory(subject)}/${name}_VARS`, ".fd");
  const clone = clonedDefinition(original, {
    name,
    uuid,
    nvram,
    disks:
      volumes.length > 0
        ? new Map(volumes.map((each) => [each.target, diskOf(deps, each)]))
        : new Map(copies.map(({ target, to }) => [target, to])),
  });
  const obstacle = cloneObstacle(original, clone);
  if (obstacle !== undefined) throw refusal(`${guest} cannot be cloned: ${obstacle}`);
  const firmware = firmwareLocations(original);
  const found = await inspect(
    deps,
    firmware.flatMap(({ kind, path }) => (kind === "nvram" ? path : [])),
  );
  const variables = found.find(({ status }) => status.is !== "missing")?.path;
  const paths = [...copies.map(({ to }) => to), ...(variables === undefined ? [] : [nvram])];
  const becomesLocal = disks.every(({ shared }) => shared) && copies.some(({ to }) => !isSharedPath(to));
  const planned: PlannedTask = {
    sentences: [
      ...(becomesLocal
        ? [`warning: ${name} gets a local disk, so it cannot fail over as ${guest} can; use --pool.`]
        : []),
      ...new Set(volumes.flatMap(({ pool }) => hostsSentence(deps, name, pool))),
      ...places.map(({ target, to, bytes }) => `The disk ${target} is copied to ${to}, about ${formatBytes(bytes)}.`),
      ...(running ? [`${guest} keeps running. The copy shows its disks at one moment, as after a power cut.`] : []),
      ...writtenShares(original).map(({ source }) => `${source.place} is not copied, so both guests write to it.`),
      ...(firmware.some(({ kind }) => kind === "tpm")
        ? [`${name} gets a new TPM, so a disk that the old one unlocks will ask for its key.`]
        : []),
      cloudSeedOf(clone) === undefined
        ? `${name} gets its own UUID and MAC addresses, but keeps the host name, SSH host keys and any static address of ${guest}.`
        : `${name} gets its own UUID and MAC addresses, and cloud-init sets it up as a new instance.`,
    ],
    xml: writeXml(clone),
    ...(await planCreation(subject, {
      paths,
      isBackup: running !== undefined && volumes.length === 0,
      async write(draftOf, control) {
        if (variables !== undefined) await runTool(["cp", variables, draftOf(nvram)]);
        const directories = new Set(copies.map(({ to }) => dirname(to)));
        const drafts = copies.map((copy) => ({ ...copy, to: draftOf(copy.to) }));
        if (copies.length > 0)
          await withinReserve(directories, control.signal, (signal) =>
            copyDisks(subject, drafts, { ...control, signal }),
          );
      },
    })),
  };
  return volumes.length > 0 ? withVolumes(subject, planned, volumes) : planned;
}

function clonedDisks({ guest, disks, next }: DiskGuest): readonly TaskDisk[] {
  return writtenDisks(next).map(({ target }) => {
    const disk = disks.find((each) => each.target === target);
    if (disk === undefined)
      throw refusal(`${guest} gets its disk ${target} only at its next start; stop or restart it first`);
    if (hasEncryptedImage(disk.element))
      throw refusal(`${guest} cannot be cloned: its disk ${target} is encrypted, and the copy would not be`);
    return disk;
  });
}

/** One moment needs one method of copying, so if any disk goes to a pool, the others follow it. */
async function planVolumes(
  subject: DiskGuest,
  disks: readonly TaskDisk[],
  { name, uuid, pool }: TaskOf<"clone">,
): Promise<readonly NewVolume[]> {
  const pools = await Promise.all(disks.map((disk) => poolFor(subject.deps, pool, disk)));
  const first = pools.find((each) => each !== undefined);
  if (first === undefined) return [];
  const volumes = await Promise.all(
    disks.map((disk, index) =>
      copyOf(subject, disk, pools[index] ?? first, volumeName(name, disk.target, uuid), {
        guest: name,
        uuid,
        id: uuid,
      }),
    ),
  );
  await requireRoom(subject.deps, volumes);
  return volumes;
}

async function planCopies(subject: DiskGuest, disks: readonly TaskDisk[], name: string): Promise<readonly Copy[]> {
  const { deps, guest, running } = subject;
  const copies: Copy[] = [];
  for (const disk of disks) {
    const { target, file } = disk;
    if (file === undefined && running === undefined)
      throw refusal(`${target} is not a file, so it can be copied only while ${guest} runs`);
    const directory = file === undefined ? deps.config.volumeDir : dirname(file);
    const to = await freePath(deps, `${directory}/${name}${copies.length === 0 ? "" : `-${target}`}`);
    const bytes = (await estimateCopy(subject, disk)) ?? (await running?.capacityBytes(target));
    copies.push({ ...disk, to, bytes: bytes ?? 0 });
  }
  for (const [directory, there] of Map.groupBy(copies, ({ to }) => dirname(to)))
    await requireSpace(
      directory,
      there.reduce((sum, { bytes }) => sum + bytes, 0),
    );
  return copies;
}

function copyDisks(subject: DiskGuest, copies: readonly Copy[], control: TaskControl): Promise<void> {
  const copyAll = async (exported: ExportedDisks | undefined, signal: AbortSignal) => {
    for (const [index, copy] of copies.entries()) {
      const onProgress = (fraction: number) => control.onProgress((index + fraction) / copies.length);
      const from = exported?.get(copy.target) ?? stoppedImageOf(subject.deps, copy);
      await imageFiles.copy(from, copy.to, onProgress, signal);
    }
  };
  const targets = copies.map(({ target }) => target);
  return subject.running === undefined
    ? copyAll(undefined, control.signal)
    : withExport({ ...subject, ...control }, subject.running, targets, copyAll);
}
