import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import {
  backingChain,
  describeSource,
  disksByTarget,
  domainSize,
  firmwareLocations,
  hasEncryptedImage,
  imageFormat,
  isEncrypted,
  writtenShares,
} from "@berth/domain-xml";
import type { GuestSnapshot } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import { imageFiles } from "@berth/storage";
import { imageDirectory } from "./disk-tasks.ts";
import { requireSpace } from "./free-space.ts";
import { fleetImageUsers } from "./image-users.ts";
import { listSnapshots, markMerging, modificationTimes, SnapshotCheck, seal } from "./snapshot-integrity.ts";
import { freePath, inspect, type PlannedTask, refusal, type TaskGuest, type TaskOf } from "./task-context.ts";

/** libvirt keeps a snapshot inside the images only if all are qcow2 and the guest has no UEFI variables. */
export async function createSnapshot(subject: TaskGuest, { name }: TaskOf<"create-snapshot">): Promise<PlannedTask> {
  const { deps, guest, images, disks, definition, isActive } = subject;
  const existing = await images.snapshots();
  if (existing.some((each) => each.name === name))
    throw refusal(`${guest} already has a snapshot ${name}; choose another name`);
  if (disks.length === 0) throw refusal(`${guest} has no writable disk`);
  const foreign = disks.find(({ file }) => file === undefined);
  if (foreign !== undefined)
    throw refusal(
      `the disk ${foreign.target} of ${guest} is not a file; take the snapshot with the tools of its storage`,
    );
  const limits = writtenShares(definition).map(
    ({ source }) => `The snapshot does not include the files in ${source.place}.`,
  );
  if (disks.some(({ shared }) => !shared))
    limits.push("While it has snapshots, a live migration does not copy its local disks.");
  const isInternal =
    disks.every(({ format }) => format === "qcow2") &&
    !firmwareLocations(definition).some(({ kind }) => kind === "nvram") &&
    existing.every(({ overlays }) => overlays.length === 0);
  if (isInternal) {
    if (!isActive) refuseEncrypted(subject, "its image can be opened only while it runs");
    // QEMU saves the memory, with the guest's cache of all disks, in one of the images.
    if (!disks.every(({ element }) => isEncrypted(element)))
      refuseEncrypted(subject, "its memory could be saved in an unencrypted image");
    if (isActive) await requireSpace(imageDirectory(subject), domainSize(definition).memoryKib * 1024);
    const what = isActive
      ? `the disks and memory of ${guest}, which pauses while its memory is saved`
      : `the disks of ${guest}`;
    return { sentences: [`The snapshot ${name} keeps ${what}.`, ...limits], run: () => images.createSnapshot(name) };
  }
  refuseEncrypted(subject, "its later writes would go to an unencrypted overlay");
  // libvirt 9 would switch such a volume to the overlay, and then be unable to save or show the guest's definition.
  for (const [target, disk] of disksByTarget(await images.definition({ inactive: true })))
    if (imageFormat(disk) === undefined && disks.some((each) => each.target === target))
      throw refusal(`the definition of ${guest} states no format for ${target}; add <driver type='raw'/> to that disk`);
  const overlays = new Map<string, string>();
  for (const { target, file = "" } of disks)
    overlays.set(target, await freePath(deps, `${dirname(file)}/${guest}-${target}.${name}`));
  const paths = [...overlays.values()];
  return {
    sentences: [
      `The snapshot ${name} keeps the disks of ${guest}, without memory or firmware state. New writes go to ${paths.join(", ")}.`,
      ...limits,
    ],
    paths,
    async run() {
      await images.createSnapshot(name, overlays);
      await seal(subject, await find(subject, name));
    },
  };
}

export async function revertSnapshot(subject: TaskGuest, { name }: TaskOf<"revert-snapshot">): Promise<PlannedTask> {
  const { guest, images, isActive } = subject;
  const snapshot = await find(subject, name);
  const { hasMemory, hasAddedCpus, overlays, createdMs, notes } = snapshot;
  const resumes = isActive && hasMemory && !hasAddedCpus && overlays.length === 0;
  const defect = await new SnapshotCheck(subject).defectOf(snapshot);
  if (defect !== undefined) throw refusal(`the snapshot ${name} cannot be restored: ${defect.why}`);
  if (!resumes) refuseEncrypted(subject, "Berth can revert such a disk only together with the running guest's memory");
  const revert = await (overlays.length > 0
    ? externalRevert(subject, snapshot)
    : internalRevert(subject, snapshot, resumes));
  const unchecked = overlays.filter(({ base }) => notes !== undefined && notes.modifiedMs?.[base] === undefined);
  const needsStop = isActive && !resumes;
  const why = isActive ? "libvirt cannot load the memory of a guest with hot-plugged CPUs" : "it is stopped";
  return {
    sentences: [
      `${guest} returns to the snapshot ${name}, and loses everything that it has written since ${new Date(createdMs).toISOString()}.`,
      ...(hasMemory && !resumes ? [`Only its disks return, as after a power cut at that moment, because ${why}.`] : []),
      ...unchecked.map(
        ({ base }) => `warning: Berth cannot check ${base}. Do not revert if a merge into it by virsh was interrupted.`,
      ),
      ...(needsStop ? ["It is shut down for that, and then started again."] : []),
      ...((await images.hasCheckpoints())
        ? ["Its backup checkpoints are deleted, so its next backup must be a full one."]
        : []),
    ],
    needsStop,
    async run() {
      // A bitmap would miss what the revert changes. QEMU also refuses the revert, after libvirt has ended the guest.
      await images.forgetCheckpoints();
      await revert();
    },
  };
}

/** libvirt 9 cannot revert to an external snapshot, so its overlays are replaced with empty ones. */
async function externalRevert(subject: TaskGuest, { name, overlays }: GuestSnapshot): Promise<() => Promise<void>> {
  const { guest, disks } = subject;
  if (!overlays.every(({ target, path }) => disks.some((disk) => disk.target === target && disk.file === path)))
    throw refusal(
      `${name} is an external snapshot, and ${guest} has left its images since; delete the later snapshots first`,
    );
  await refuseOtherUsers(
    subject,
    overlays.map(({ path }) => path),
  );
  return async () => {
    for (const { path, base, baseFormat } of overlays)
      await imageFiles.create(path, { path: base, format: baseFormat });
  };
}

async function internalRevert(
  subject: TaskGuest,
  snapshot: GuestSnapshot,
  resumes: boolean,
): Promise<() => Promise<void>> {
  const { deps, guest, disks, images } = subject;
  const { name, hasMemory } = snapshot;
  // libvirt would end the guest before it missed a file.
  const needed = snapshot.disks.filter(({ exclusive }) => exclusive || resumes);
  const found = await inspect(deps, needed);
  const missing = needed.find((_, index) => found[index]?.status.is === "missing");
  if (missing !== undefined)
    throw refusal(`the snapshot ${name} needs ${missing.place}, which is missing; restore that file first`);
  const written = needed.flatMap(({ exclusive, place }, index) => (exclusive ? (found[index]?.path ?? place) : []));
  const left = written.find((path) => !disks.some(({ file }) => file === path));
  if (left !== undefined)
    throw refusal(
      `${name} is in ${left}, which is not one of the files that ${guest} writes; attach it again, or delete the later snapshots`,
    );
  return async () => {
    for (const path of resumes ? [] : written) await imageFiles.removeBitmaps(path);
    if (resumes || !hasMemory) return images.revertSnapshot(snapshot);
    for (const path of written) await imageFiles.applySnapshot(path, name);
    await images.markCurrent(snapshot);
  };
}

export async function deleteSnapshot(subject: TaskGuest, { name }: TaskOf<"delete-snapshot">): Promise<PlannedTask> {
  const { guest, images, isActive } = subject;
  const snapshot = await find(subject, name);
  const { overlays } = snapshot;
  if (overlays.length > 0 && !isActive)
    throw refusal(
      `the images of ${name} can be merged only while ${guest} runs; run \`berth start ${guestWord(guest)}\` first`,
    );
  await refuseOtherUsers(
    subject,
    overlays.flatMap(({ path, base }) => [path, base]),
  );
  const chains = subject.disks.flatMap(({ element }) => [element, ...backingChain(element)]);
  const encrypted = new Set(chains.filter(isEncrypted).map(describeSource));
  const exposed = overlays.find(({ path, base }) => encrypted.has(path) && !encrypted.has(base));
  if (exposed !== undefined)
    throw refusal(`this would merge the encrypted image ${exposed.path} into ${exposed.base}, which is not encrypted`);
  return {
    sentences: [
      `The snapshot ${name} is deleted, and ${guest} keeps its current data.`,
      ...overlays.map(({ path, base }) => `${path} is merged into ${base}.`),
    ],
    run: ({ signal }) => (overlays.length > 0 ? merge(subject, snapshot, signal) : images.deleteSnapshot(snapshot)),
  };
}

/** Deletes an external snapshot. The merge overwrites its images, which then hold the data of the next snapshot. */
async function merge(subject: TaskGuest, snapshot: GuestSnapshot, signal: AbortSignal): Promise<void> {
  const { deps, guest, images } = subject;
  const check = new SnapshotCheck(subject);
  const children = (await listSnapshots(subject)).filter(
    (each) => each.parent === snapshot.name && each.overlays.length > 0,
  );
  const intact: GuestSnapshot[] = [];
  for (const child of children) {
    // An overlay that the agent may not read does not hinder the merge, which QEMU performs.
    const defect = await check.defectOf(child).catch(() => undefined);
    // A child's note would not apply to the image that it moves to, so its change would be forgotten.
    if (defect?.state === "changed") throw refusal(`delete the later snapshot ${child.name} first: ${defect.why}`);
    if (defect === undefined) intact.push(child);
  }
  const before = await modificationTimes(subject, snapshot);
  const unmarkIfUntouched = async () => {
    const isIdle = (await deps.hypervisors.of(guest)).histories?.jobs(guest)?.isCommitting === false;
    if (isIdle && isDeepStrictEqual(before, await modificationTimes(subject, snapshot)))
      await images.annotate(snapshot.name, snapshot.notes);
  };
  try {
    await markMerging(subject, snapshot, signal);
    await images.deleteSnapshot(snapshot);
  } catch (error) {
    await unmarkIfUntouched().catch(() => {});
    throw error;
  }
  for (const { name } of intact) await seal(subject, await find(subject, name));
}

function refuseEncrypted({ guest, disks }: TaskGuest, why: string): void {
  const disk = disks.find(({ element }) => hasEncryptedImage(element));
  if (disk !== undefined)
    throw refusal(`the disk ${disk.target} of ${guest} is encrypted, and ${why}; use the snapshots of its storage`);
}

async function find({ deps, guest, images }: TaskGuest, name: string): Promise<GuestSnapshot> {
  const snapshot = (await listSnapshots({ deps, images })).find((each) => each.name === name);
  if (snapshot === undefined)
    throw refusal(`${guest} has no snapshot ${name}; see \`berth snapshot list ${guestWord(guest)}\``);
  return snapshot;
}

async function refuseOtherUsers({ deps, guest }: TaskGuest, paths: readonly string[]): Promise<void> {
  const [use] = await fleetImageUsers(deps, guest, paths);
  if (use !== undefined) throw refusal(`this would change ${use[0]}, which ${use[1]} uses too`);
}
