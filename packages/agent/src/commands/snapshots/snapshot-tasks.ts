import { basename, dirname } from "node:path";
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
  type XmlElement,
} from "@berth/domain-xml";
import type { GuestSnapshot } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import { createExternal } from "@berth/records/jobs/storage/external-snapshot";
import { eraseInternal, settleInternal } from "@berth/records/jobs/storage/internal-snapshot";
import type { JobFile } from "@berth/records/jobs/storage/job-files";
import { mergeSnapshot } from "@berth/records/jobs/storage/snapshot-merge";
import type { JobOverlay } from "@berth/records/jobs/storage/snapshot-ports";
import { revertRunning, revertStopped } from "@berth/records/jobs/storage/snapshot-revert";
import { barrierSuffix } from "@berth/records/start/chain-check";
import type { Task } from "@berth/records/task";
import { reasonOf } from "@berth/runtime/agent-error";
import { imageFiles, layoutParts, snapshotFiles } from "@berth/storage";
import { imageDirectory } from "../hardware/disk-tasks.ts";
import { requireSpace } from "../shared/free-space.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import { describeFiles, hasLocalFile } from "../shared/job-files.ts";
import {
  freePath,
  inspect,
  lvmHint,
  type PlannedTask,
  refusal,
  type TaskGuest,
  type TaskOf,
} from "../shared/task-context.ts";
import { baseImage, deniedCommit, mergePorts } from "./merge-ports.ts";
import { jobDirectory, SnapshotGuest } from "./snapshot-guest.ts";
import { chainsOf, findSnapshot, listSnapshots, pathOf, SnapshotCheck } from "./snapshot-integrity.ts";
import { externalPorts, internalPorts, revertPorts } from "./snapshot-ports.ts";

/** Only a run gives a guest the record that carries its snapshots to other hosts. */
function limitsBeforeFirstRun({ deps: { home, policy }, guest }: TaskGuest): readonly string[] {
  const limit = `Until ${guest} has run, only ${home.self} knows the snapshot, so it must first start there. A rollback of the guest's deletion does not restore the snapshot.`;
  const promise = policy.promises.get(guest);
  if (promise?.hostHolds !== false) return [limit];
  return [
    limit,
    `warning: ${home.self} is not in the class ${promise.hostClass}. ${guest} cannot start until its class includes ${home.self}, or its snapshots are deleted.`,
  ];
}

/** The tools of snapshots, including libvirt's own, open a disk by its path alone. */
export function requireWholeImages({ guest, disks }: TaskGuest): void {
  for (const { target, element } of disks) {
    const part = layoutParts(element).find((name) => name !== "encryption");
    if (part !== undefined)
      throw refusal(
        `the disk ${target} of ${guest} has <${part}>, which snapshots ignore; use \`berth backup create\`, or first move it with \`berth set --pool\``,
      );
  }
}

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
      `the disk ${foreign.target} of ${guest} is not a file; take the snapshot with the tools of its storage${lvmHint(foreign.path, "lvcreate --snapshot --size SIZE")}`,
    );
  const limits = writtenShares(definition).map(
    ({ source }) => `The snapshot does not include the files in ${source.place}.`,
  );
  if (disks.some(({ shared }) => !shared))
    limits.push("While it has snapshots, a live migration does not copy its local disks.");
  if (!isActive && deps.startCheck.recordOf(guest) === undefined) limits.push(...limitsBeforeFirstRun(subject));
  const isInternal =
    disks.every(({ format }) => format === "qcow2") &&
    !firmwareLocations(definition).some(({ kind }) => kind === "nvram") &&
    existing.every(({ overlays }) => overlays.length === 0);
  if (isInternal) {
    if (!isActive) refuseEncrypted(subject, "its image can be opened only while it runs");
    // QEMU 7.2 aborts when it saves memory in a LUKS image, and any other image would expose the guest's cache.
    refuseEncrypted(subject, "QEMU cannot safely save its memory");
    if (isActive) await requireSpace(imageDirectory(subject), domainSize(definition).memoryKib * 1024);
    const what = isActive
      ? `the disks and memory of ${guest}, which pauses while its memory is saved`
      : `the disks of ${guest}`;
    const files = await describeFiles(
      deps,
      disks.map(({ file = "" }) => file),
    );
    const check = new SnapshotCheck(subject);
    for (const { path } of files)
      if ((await check.snapshotsIn(path)).some((each) => each.name === name))
        throw refusal(`${path} contains a snapshot ${name} that libvirt does not list; choose another name`);
    return {
      sentences: [`The snapshot ${name} keeps ${what}.`, ...limits],
      ...asJob(subject, { version: 1, files }, files, function* (running) {
        yield* running.withImages((each) => each.createInternalSnapshot(name));
        yield* running.ports().record();
      }),
    };
  }
  refuseEncrypted(subject, "its later writes would go to an unencrypted overlay");
  // libvirt 9 would switch such a volume to the overlay, and then be unable to save or show the guest's definition.
  for (const [target, disk] of disksByTarget(await images.definition({ inactive: true })))
    if (imageFormat(disk) === undefined && disks.some((each) => each.target === target))
      throw refusal(`the definition of ${guest} states no format for ${target}; add <driver type='raw'/> to that disk`);
  const planned = [];
  // The planner's `disk-drift.ts` recognizes Berth's overlays by this name.
  for (const { target, file: base = "", format: baseFormat } of disks)
    planned.push({
      target,
      base,
      baseFormat,
      path: await freePath(deps, `${dirname(base)}/${guest}-${target}.${name}`),
    });
  const overlays = await describeOverlays(subject, planned);
  const paths = overlays.map(({ path }) => path);
  return {
    sentences: [
      `The snapshot ${name} keeps the disks of ${guest}, without memory or firmware state. New writes go to ${paths.join(", ")}.`,
      ...limits,
    ],
    paths,
    ...asJob(subject, { version: 1, overlays }, overlays, (running) =>
      createExternal(externalPorts(running, name), overlays),
    ),
  };
}

export async function revertSnapshot(subject: TaskGuest, { name }: TaskOf<"revert-snapshot">): Promise<PlannedTask> {
  const { guest, images, isActive } = subject;
  const snapshot = await find(subject, name);
  const { hasMemory, hasAddedCpus, overlays, createdMs, notes } = snapshot;
  const resumes = isActive && hasMemory && !hasAddedCpus && overlays.length === 0;
  const defect = await new SnapshotCheck(subject).revertDefectOf(snapshot);
  if (defect !== undefined) throw refusal(`the snapshot ${name} cannot be restored: ${defect.why}`);
  if (!resumes) refuseEncrypted(subject, "Berth can revert such a disk only together with the running guest's memory");
  if (!isActive && (await images.hasSavedMemory()))
    throw refusal(`${guest} has saved memory, which would not match the reverted disks; start it first`);
  const paths = await (overlays.length > 0
    ? overlaysToEmpty(subject, snapshot)
    : imagesToRevert(subject, snapshot, resumes));
  const intent = await planRevert(subject, snapshot, paths, resumes);
  const isUnguarded = resumes && paths.length > 1 && intent.barrier === undefined;
  const unchecked = overlays.filter(({ base }) => notes !== undefined && notes.modifiedMs?.[base] === undefined);
  const needsStop = isActive && !resumes;
  const why = isActive ? "libvirt cannot load the memory of a guest with hot-plugged CPUs" : "it is stopped";
  return {
    sentences: [
      `${guest} returns to the snapshot ${name}, and loses everything that it has written since ${new Date(createdMs).toISOString()}.`,
      "A disk that has grown since then returns to its former size.",
      ...(hasMemory && !resumes ? [`Only its disks return, as after a power cut at that moment, because ${why}.`] : []),
      ...unchecked.map(
        ({ base }) => `warning: Berth cannot check ${base}. Do not revert if a merge into it by virsh was interrupted.`,
      ),
      ...(isUnguarded
        ? [
            "warning: The agent may not change its images. If this is interrupted, it may start with only some disks reverted.",
          ]
        : []),
      ...(needsStop ? ["It is shut down for that, and then started again."] : []),
      ...((await images.hasCheckpoints())
        ? ["Its backup checkpoints are deleted, so its next backup must be a full one."]
        : []),
    ],
    needsStop,
    ...asJob(subject, intent, intent.images, (running) =>
      (resumes ? revertRunning : revertStopped)(revertPorts(running, name, intent), intent),
    ),
  };
}

async function planRevert(subject: TaskGuest, { overlays }: GuestSnapshot, paths: readonly string[], resumes: boolean) {
  const { deps, guest, jobId, disks } = subject;
  const [barred] = paths;
  if (barred === undefined) throw refusal(`the snapshot has no disk of ${guest}; use \`virsh snapshot-revert\``);
  const files = await describeFiles(deps, await Promise.all(paths.map(snapshotFiles.realPath)));
  const changeable = await Promise.all(files.map(({ path }) => snapshotFiles.isChangeable(path)));
  const denied = paths.find((_, index) => !changeable[index]);
  if (denied !== undefined && !resumes)
    throw refusal(`the agent may not change ${denied} or its directory; on NFS, use no_root_squash`);
  const needsKey = disks.some(({ element }) => isEncrypted(element));
  const hasBarrier = resumes && denied === undefined && (!needsKey || paths.length > 1);
  return {
    version: 1,
    phase: "planned" as const,
    images: files.map((file, index) => ({
      ...file,
      aside: `${jobDirectory(file.path, jobId)}/${basename(file.path)}.reverting`,
      base: overlays[index] && { path: overlays[index].base, format: overlays[index].baseFormat },
    })),
    hasMemory: resumes,
    barrier: hasBarrier ? `${barred}.${jobId}${barrierSuffix}` : undefined,
    barred,
    isEncrypted: needsKey,
    host: deps.home.self,
    epoch: deps.ownership.guest(guest)?.claim?.epoch ?? 0,
    wasPaused: (await subject.images.pauseReason()) !== undefined,
  };
}

async function overlaysToEmpty(subject: TaskGuest, { name, overlays }: GuestSnapshot): Promise<readonly string[]> {
  const { guest, disks } = subject;
  if (!overlays.every(({ path }) => disks.some(({ file }) => file === path)))
    throw refusal(
      `${name} is an external snapshot, and ${guest} has left its images since; delete the later snapshots first`,
    );
  const paths = overlays.map(({ path }) => path);
  await refuseOtherUsers(subject, paths);
  const bases = overlays.map(({ base }) => base);
  const missing = (await inspect(subject.deps, bases)).find(({ status }) => status.is === "missing");
  if (missing !== undefined)
    throw refusal(`the snapshot ${name} needs ${missing.path}, which is missing; restore that file first`);
  return paths;
}

async function imagesToRevert(
  subject: TaskGuest,
  snapshot: GuestSnapshot,
  resumes: boolean,
): Promise<readonly string[]> {
  const { deps, guest, disks } = subject;
  const { name } = snapshot;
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
  return written.filter((path) => snapshot.internalDisks.some(({ place }) => pathOf(deps, place) === path));
}

export async function deleteSnapshot(subject: TaskGuest, { name }: TaskOf<"delete-snapshot">): Promise<PlannedTask> {
  const { guest, isActive } = subject;
  const snapshot = await find(subject, name);
  const { overlays } = snapshot;
  for (const overlay of overlays) {
    if (isActive && (await subject.images.overlays.isCommitDenied(overlay))) throw deniedCommit(guest, overlay.base);
    const disk = subject.disks.find(({ target }) => target === overlay.target);
    if (disk !== undefined && (isActive ? disk.file !== overlay.path : !hasEncryptedImage(disk.element)))
      await requireReadable(subject, disk.element, overlay);
    if (!isActive && ((disk && hasEncryptedImage(disk.element)) || !(await snapshotFiles.isChangeable(overlay.base))))
      throw refusal(
        `the images of ${name} can be merged only while ${guest} runs; run \`berth start ${guestWord(guest)}\` first`,
      );
  }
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
    ...(await (overlays.length > 0 ? planMerge : planErasure)(subject, snapshot)),
  };
}

/** qemu-img merges the images of a stopped guest, and checks the merge of a running guest's lower image. */
async function requireReadable(
  { deps, isActive }: TaskGuest,
  disk: XmlElement,
  overlay: GuestSnapshot["overlays"][number],
) {
  try {
    const base = baseImage(deps, disk, overlay);
    if (isActive) await imageFiles.sizes(base);
  } catch (error) {
    if (!isActive) throw error;
    throw refusal(
      `Berth could not check a merge into ${overlay.base}: ${reasonOf(error)}; delete the later snapshots first`,
    );
  }
}

async function planErasure(subject: TaskGuest, snapshot: GuestSnapshot) {
  const { deps, disks, definition } = subject;
  const { name, internalDisks, targets } = snapshot;
  const paths = internalDisks.map(({ place }) => pathOf(deps, place));
  const used = [...(await chainsOf(subject)).values()].flat();
  const detached = paths.filter((path) => !used.includes(path));
  const holders = paths.filter((path) => disks.some(({ file }) => file === path));
  // A disk that was moved as a file has taken the snapshot along, but libvirt still names the original.
  const check = new SnapshotCheck(subject);
  for (const { file, format } of detached.length > 0 ? disks : [])
    if (file !== undefined && format === "qcow2" && !paths.includes(file) && (await check.isCopiedInto(snapshot, file)))
      holders.push(file);
  const files = await describeFiles(deps, holders);
  // libvirt 9.0 crashes if one of the snapshot's drives is gone. It would also delete another snapshot of this name
  // from an image that was attached later.
  const hasOtherDrives = [...disksByTarget(definition).keys()].sort().join() !== targets.toSorted().join();
  return asJob(subject, { version: 1, files }, files, function* (running) {
    const ports = internalPorts(running, name);
    if (hasOtherDrives || detached.length > 0) yield* eraseInternal(ports, files);
    else yield* running.withImages((images) => images.deleteSnapshot(name));
    for (const path of detached) ports.warn(`${path} is detached, so its part of the snapshot stays in it`);
    yield* settleInternal(ports, files, "deletion");
  });
}

/** The merge overwrites the images of an external snapshot, which then hold the data of the next snapshot. */
async function planMerge(subject: TaskGuest, snapshot: GuestSnapshot) {
  const { guest } = subject;
  const [overlays, chains] = [await describeOverlays(subject, snapshot.overlays), await chainsOf(subject)];
  for (const { target, path, base, seen } of overlays) {
    const chain = chains.get(target) ?? [];
    // An overlay that is gone was merged by an interrupted deletion.
    const isMergeable = chain.includes(path) ? chain[chain.indexOf(path) + 1] === base : seen === undefined;
    if (!isMergeable || !base.startsWith("/"))
      throw refusal(
        `the disk ${target} of ${guest} is not ${path} on the file ${base}; attach it as ${target} again, or use \`virsh snapshot-delete\``,
      );
  }
  const check = new SnapshotCheck(subject);
  const children = (await listSnapshots(subject)).filter(
    (each) => each.parent === snapshot.name && each.overlays.length > 0,
  );
  const intact: string[] = [];
  for (const child of children) {
    // An overlay that the agent may not read does not hinder the merge, which QEMU performs.
    const defect = await check.defectOf(child).catch(() => undefined);
    // A child's note would not apply to the image that it moves to, so its change would be forgotten.
    if (defect?.state === "changed") throw refusal(`delete the later snapshot ${child.name} first: ${defect.why}`);
    if (defect === undefined) intact.push(child.name);
  }
  const intent = { version: 1, overlays, hasBegun: false, released: [], notes: snapshot.notes, children: intact };
  return asJob(subject, intent, overlays, (running) =>
    mergeSnapshot(mergePorts(running, snapshot.name, intent), intent),
  );
}

function asJob(
  { deps, guest, jobId }: TaskGuest,
  intent: object,
  files: readonly JobFile[],
  work: (running: SnapshotGuest) => Task,
): Pick<PlannedTask, "intent" | "isLocal" | "run"> {
  return {
    intent,
    isLocal: hasLocalFile(files),
    async run(control) {
      control.signal.throwIfAborted();
      await SnapshotGuest.run({ ...control, deps, guest, jobId }, work);
    },
  };
}

async function describeOverlays({ deps }: TaskGuest, overlays: GuestSnapshot["overlays"]): Promise<JobOverlay[]> {
  const files = await describeFiles(
    deps,
    overlays.map(({ path }) => path),
  );
  return overlays.map((overlay, index) => ({ ...(files[index] as JobFile), ...overlay }));
}

function refuseEncrypted({ guest, disks }: TaskGuest, why: string): void {
  const disk = disks.find(({ element }) => hasEncryptedImage(element));
  if (disk !== undefined)
    throw refusal(`the disk ${disk.target} of ${guest} is encrypted, and ${why}; use the snapshots of its storage`);
}

async function find({ deps, guest, images }: TaskGuest, name: string): Promise<GuestSnapshot> {
  const snapshot = await findSnapshot({ deps, images }, name);
  if (snapshot === undefined)
    throw refusal(`${guest} has no snapshot ${name}; see \`berth snapshot list ${guestWord(guest)}\``);
  return snapshot;
}

async function refuseOtherUsers({ deps, guest }: TaskGuest, paths: readonly string[]): Promise<void> {
  const [use] = await fleetImageUsers(deps, guest, paths);
  if (use !== undefined) throw refusal(`this would change ${use[0]}, which ${use[1]} uses too`);
}
