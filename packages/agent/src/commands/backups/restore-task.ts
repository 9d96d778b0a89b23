/** The first part of a restore: it verifies a backup, and fills new disks from it. No guest is touched. */

import { dirname } from "node:path";
import {
  backingChain,
  describeSource,
  diskDevice,
  disksByTarget,
  hasEncryptedImage,
  isWritableDisk,
  leftDisks,
  parseXml,
  readDisk,
  volumeName,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatBytes } from "@berth/model";
import type { BackedUpDisk } from "@berth/records/backups/catalog";
import { hasNewerFirmware, presentTargets } from "@berth/records/backups/restore-rules";
import { isStated, pendingMoves } from "@berth/records/disk-versions";
import type { StoredRecord } from "@berth/records/state-record";
import { idOf } from "@berth/records/state-record";
import { disksOf, uuidIn } from "@berth/records/written-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Pool } from "@berth/runtime/config/pool";
import { imageFiles } from "@berth/storage";
import { BackupImages, readImageAsAnyUser } from "@berth/storage/backups";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import { promisedDisks } from "../../storage/records/promised-disks.ts";
import { requireSpace, withinReserve } from "../shared/free-space.ts";
import { planCreation } from "../shared/job-files.ts";
import { requireSafeShutdown } from "../shared/shutdown-check.ts";
import {
  type DiskGuest,
  inspect,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskControl,
  type TaskOf,
} from "../shared/task-context.ts";
import {
  copyInto,
  createAndFill,
  hostsSentence,
  type NewVolume,
  requireRoom,
  seal,
} from "../volumes/volume-creation.ts";
import { diskOf, placeOf, volumeOf } from "../volumes/volume-guest.ts";
import { checkAppliedTargets } from "./applied-targets.ts";
import { findLoss, lostUnsavedDisks } from "./disk-survival.ts";
import { restoredDefinition } from "./restored-definition.ts";
import { firmwareUsers, requireFittingFirmware, requireNoOriginal, requireOwnFirmware } from "./restored-firmware.ts";
import { openBackup, type SavedGuest } from "./saved-guest.ts";
import { requireUntouchedCopy } from "./spare-copy.ts";
import { verifyChain } from "./verify-backups.ts";

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;
type OpenBackup = ReturnType<typeof withPresentTargets>;
type Fill = (image: imageFiles.ImageFile, control: TaskControl) => Promise<void>;

interface Destination extends BackedUpDisk {
  readonly name: string;
  readonly usedBytes: number;
  /** The disk that it takes the place of. */
  readonly element: XmlElement | undefined;
}

/** The restore would keep the image that the definition names, and its undoing would return to that one. */
async function requireNoMove({ deps, guest }: Subject, record: StoredRecord): Promise<void> {
  const promise = deps.policy.promises.get(guest);
  // The record of a stopped guest has a change of the policy only once a start was tried.
  const next = await nextDefinition(deps, guest);
  const targets = disksOf(record.xml).map(({ target }) => target);
  for (const { target, place, latest } of [
    ...pendingMoves(record),
    ...(next ? pendingMoves(record, writeXml(next)) : []),
  ]) {
    if (promise === undefined || !isStated(promisedDisks(promise, record), place)) continue;
    const original = record.disks.find(({ source }) => source.place === latest)?.source ?? latest;
    // The original may have been renamed. Policy would add a disk with a new target to the restored ones.
    const isLost = (await inspect(deps, [original, place])).every(({ status }) => status.is === "missing");
    if (!isLost || !targets.includes(target))
      throw refusal(`policy moves ${guest} off ${latest}; complete that with a start, or undo it in the policy`);
  }
}

export async function restore(subject: Subject, task: TaskOf<"restore">): Promise<PlannedTask> {
  const { deps, guest } = subject;
  const { mode, id, ifLost = false, isRefresh = false } = task;
  const record = mode === "replace" ? deps.startCheck.recordOf(guest) : undefined;
  const parse = parseXml(record?.xml ?? "");
  const present = parse.ok ? parse.root : undefined;
  const opened = withPresentTargets(await openBackup(task.source), present, record?.extension?.lastRestore?.disks);
  const { backup, saved } = opened;
  const lossNow = async (created?: readonly string[]) => {
    const loss = await findLoss(deps, guest, backup, present ?? saved.definition, created);
    if ("waitsFor" in loss) throw refusal(`${guest} is not restored, because ${loss.waitsFor}`);
    return loss.restores;
  };
  if (isRefresh) await requireUntouchedCopy(subject, backup);
  else if (record !== undefined && !ifLost) await requireNoMove(subject, record);
  const restores = ifLost ? await lossNow() : "everything";
  const targets = restores === "everything" && !isRefresh ? backup.disks.map(({ target }) => target) : [];
  const detached = checkAppliedTargets(subject, record, targets);
  const keepsFirmware = ifLost && hasNewerFirmware(record, backup);
  const destinations = restores === "everything" ? await destinationsOf(subject, task, opened, present) : [];
  // The copy takes long. These checks end it, because a recovery counts a step as done once its disks are complete.
  const checkAgain = async (): Promise<void> => {
    if (mode === "replace") await requireSafeShutdown(deps, guest, definition);
    if (isRefresh) await requireUntouchedCopy(subject, backup);
    if (ifLost && (await lossNow(created)) !== "everything")
      throw refusal(`the disks of ${guest} have reappeared, so they stay`);
  };
  const { images, ...creation } = await planDisks(subject, task, opened, destinations, checkAgain);
  const isReplacing = present !== undefined && restores === "everything";
  const lost = isReplacing ? await lostUnsavedDisks(deps, guest, backup, present) : [];
  const taken = mode === "add" ? [...(await firmwareUsers(subject, saved.definition, mode))] : [];
  const { definition, left, sentences } = restoredDefinition({
    lost,
    taken,
    isRefresh,
    guest,
    mode,
    id,
    backup,
    images,
    present,
    saved: saved.definition,
  });
  if (restores !== "nothing") {
    await requireOwnFirmware(subject, definition, mode);
    if (mode === "replace") await requireSafeShutdown(deps, guest, definition);
    if (mode === "foreign") await requireNoOriginal(subject, definition);
    if (present !== undefined && !keepsFirmware) await requireFittingFirmware(guest, saved, present);
  }
  const oldDisks = ifLost || isRefresh || present === undefined ? [] : await findOldDisks(subject, present, images);
  const created = [...(creation.paths ?? []), ...(creation.places ?? [])];
  const isEncrypted = destinations.some(({ element }) => element !== undefined && hasEncryptedImage(element));
  return {
    ...creation,
    sentences: [
      ...creation.sentences,
      ...sentences,
      ...detached,
      ...oldDisks.map(
        ({ source, isMissing }) =>
          `The old disk ${source} is ${isMissing ? `missing on ${deps.home.self}` : "kept until you delete it"}.`,
      ),
      ...(oldDisks.length > 0 ? await describeSnapshots(subject) : []),
      ...(isEncrypted ? ["warning: The restored disks are not encrypted."] : []),
      ...(restores === "everything" ? backup.leftOut : [`The disks of ${guest} have survived, and stay as they are.`]),
      ...(keepsFirmware && saved.firmware.length > 0 ? [`${guest} keeps its recorded firmware state.`] : []),
    ],
    lacksOldDisk: oldDisks.some(({ isMissing }) => isMissing),
    ...(restores !== "nothing" && {
      restored: {
        xml: writeXml(definition),
        left,
        keepsFirmware,
        dropped: [...lost],
        guestId: guestIdOf(subject, task),
      },
    }),
    async run(control) {
      if (restores !== "everything") throw refusal(`the disks of ${guest} have reappeared, so nothing was done`);
      if (!keepsFirmware) await deps.backups.firmware.fetch(subject.jobId, task.source);
      await using _kept = await opened.directory.keepWhileReading(opened.chain, subject.jobId);
      await verifyChain(opened, control, true);
      await creation.run(control).catch(async (error: unknown) => {
        // A failed checksum is only a read error to qemu-img.
        if (!control.signal.aborted && reasonOf(error).includes("while reading"))
          await verifyChain(opened, control, false);
        throw error;
      });
      if (!keepsFirmware) await deps.backups.spreadFirmware(subject.jobId, task.source, reachableHosts(deps));
    },
  };
}

/** A guest that is replaced keeps its id, even if the backup is in doubt. */
function guestIdOf({ deps, guest }: Subject, { mode, guestId }: TaskOf<"restore">): string | undefined {
  const record = mode === "replace" ? deps.startCheck.recordOf(guest) : undefined;
  return record ? idOf(record) : guestId;
}

async function describeSnapshots({ deps, guest }: Subject): Promise<readonly string[]> {
  const { packed = "" } = deps.startCheck.recordOf(guest)?.extension?.history ?? {};
  const documents = (await deps.hypervisors.of(guest)).histories?.documents(packed).keys() ?? [];
  const names = [...documents].flatMap((name) => /^snapshot (.*)/.exec(name)?.[1] ?? []);
  return names.length === 0 ? [] : [`warning: These snapshots stay with the old disks: ${names.join(", ")}.`];
}

async function findOldDisks({ deps }: Subject, present: XmlElement, replaced: ReadonlyMap<string, unknown>) {
  const found: { source: string; isMissing: boolean }[] = [];
  for (const [target, disk] of disksByTarget(present)) {
    if (!replaced.has(target)) continue;
    const source = readDisk(disk);
    const [here] =
      source?.type === "file" || source?.type === "volume" ? await inspect(deps, [source]).catch(() => []) : [];
    found.push({ source: describeSource(disk), isMissing: here?.status.is === "missing" });
  }
  return found;
}

/**
 * Gives the backup's disks the targets that they have in the guest now. `imageOf` finds their files.
 * @param restored the disks of the last restore, by the targets that they had then
 */
function withPresentTargets(
  opened: Awaited<ReturnType<typeof openBackup>>,
  present: XmlElement | undefined,
  restored: Readonly<Record<string, string>> = {},
) {
  const { directory, backup } = opened;
  const disks = [...(present ? disksByTarget(present) : [])].filter(([, disk]) => isWritableDisk(disk));
  const placesOf = (disk: XmlElement, target: string) => {
    const chain = [disk, ...backingChain(disk)].flatMap((image) => readDisk(image)?.place ?? []);
    const hasHad = (former: string) =>
      former === target || (disks.every(([each]) => each !== former) && chain.includes(restored[former] ?? ""));
    return [
      ...chain,
      ...(present ? leftDisks(present) : []).flatMap((left) => (hasHad(left.target) ? left.source : [])),
    ];
  };
  const targets = presentTargets(backup, new Map(disks.map(([target, disk]) => [target, placesOf(disk, target)])));
  const images = new BackupImages(directory, backup);
  return {
    ...opened,
    backup: { ...backup, disks: backup.disks.map((disk, index) => ({ ...disk, target: targets[index] as string })) },
    imageOf: (target: string) => images.imageOf(backup.disks[targets.indexOf(target)]?.target ?? target),
  };
}

async function destinationsOf(
  { guest }: Subject,
  { id, mode, isRefresh }: TaskOf<"restore">,
  { backup, saved, imageOf }: OpenBackup,
  present: XmlElement | undefined,
): Promise<readonly Destination[]> {
  const own = disksByTarget(present ?? saved.definition);
  // Another fleet's storage is not this one's, so a disk that is new there goes beside the copy's first disk.
  const elementOf = (target: string) =>
    own.get(target) ??
    (isRefresh ? [...own.values()].find(isWritableDisk) : disksByTarget(saved.definition).get(target));
  return Promise.all(
    backup.disks.map(async (disk) => ({
      ...disk,
      // An earlier policy names the disk that this one replaces, as after a move to a pool.
      name: volumeName(guest, disk.target, id, mode !== "copy"),
      element: elementOf(disk.target),
      // The verification reports an image that cannot be read.
      usedBytes: await imageFiles.copyBytes(imageOf(disk.target)).catch(() => 0),
    })),
  );
}

/** As for a clone, all disks go to pools if any does. */
async function planDisks(
  subject: Subject,
  task: TaskOf<"restore">,
  opened: OpenBackup,
  disks: readonly Destination[],
  afterCopy: () => Promise<void>,
): Promise<PlannedDisks> {
  const pools = await Promise.all(disks.map((disk) => poolOf(subject, task, opened.saved, disk)));
  const first = pools.find((pool) => pool !== undefined);
  const fillEach = async (control: TaskControl, fillOf: (index: number) => Fill) => {
    for (const [index, { target }] of disks.entries()) {
      const onProgress = (fraction: number) => control.onProgress((index + fraction) / disks.length, "copying");
      await readImageAsAnyUser(opened.imageOf(target), control.signal, (image, signal) =>
        fillOf(index)(image, { ...control, signal, onProgress }),
      );
    }
    await afterCopy();
  };
  if (first === undefined) return planFiles(subject, task, disks, fillEach);
  const { deps, guest } = subject;
  const owner = {
    guest,
    uuid: task.mode === "copy" ? task.id : uuidIn(writeXml(opened.saved.definition)),
    id: guestIdOf(subject, task),
  };
  const volumes = disks.map(({ target, name, bytes, usedBytes }, index): NewVolume => {
    return { pool: pools[index] ?? first, target, name, bytes, usedBytes, owner };
  });
  await requireRoom(deps, volumes);
  return {
    images: new Map(volumes.map((volume) => [volume.target, diskOf(deps, volume)])),
    sentences: [
      ...new Set(volumes.flatMap(({ pool }) => hostsSentence(deps, guest, pool))),
      ...volumes.map((volume) => destinationSentence(volume, placeOf(deps, volume))),
    ],
    places: volumes.map((volume) => placeOf(deps, volume)),
    intent: { version: 1, volumes },
    async run(control) {
      const job = { ...subject, ...control };
      await createAndFill(job, volumes, (filling) =>
        fillEach(
          filling,
          (index) => (image, part) => copyInto({ ...job, ...part }, image, volumes[index] as NewVolume),
        ),
      );
      for (const volume of volumes) await seal(job, volume, false);
    },
  };
}

type PlannedDisks = PlannedTask & { readonly images: ReadonlyMap<string, XmlElement> };

async function planFiles(
  subject: Subject,
  { mode, isRefresh }: TaskOf<"restore">,
  disks: readonly Destination[],
  fillEach: (control: TaskControl, fillOf: (index: number) => Fill) => Promise<void>,
): Promise<PlannedDisks> {
  const { deps, guest } = subject;
  const files = disks.map((disk) => {
    const { type, place = "" } = (mode !== "foreign" && disk.element && readDisk(disk.element)) || {};
    return { ...disk, path: `${type === "file" ? dirname(place) : deps.config.volumeDir}/${disk.name}.qcow2` };
  });
  const local = files.find(({ shared, path }) => shared && !isSharedPath(path));
  if (local !== undefined && mode !== "foreign" && !isRefresh)
    throw refusal(
      `no shared storage is mounted at ${dirname(local.path)}, where ${local.target} was; mount it, or use --pool`,
    );
  const byDirectory = Map.groupBy(files, ({ path }) => dirname(path));
  for (const [directory, there] of byDirectory)
    await requireSpace(
      directory,
      there.reduce((sum, { usedBytes }) => sum + usedBytes, 0),
    );
  const write = (draftOf: (path: string) => string, control: TaskControl) =>
    withinReserve(new Set(byDirectory.keys()), control.signal, (signal) =>
      fillEach({ ...control, signal }, (index) => async (image, part) => {
        const { path, bytes } = files[index] as (typeof files)[number];
        await imageFiles.createVolume(draftOf(path), bytes);
        await imageFiles.copyInto(image, { path: draftOf(path), format: "qcow2" }, part.onProgress, part.signal);
      }),
    );
  return {
    images: new Map(files.map(({ target, path }) => [target, diskDevice("", path, "qcow2")])),
    sentences: [
      ...(local ? [`warning: ${guest} gets a local disk, so it cannot fail over; use --pool.`] : []),
      ...files.map((file) => destinationSentence(file, file.path)),
    ],
    ...(await planCreation(subject, { paths: files.map(({ path }) => path), write })),
  };
}

/** Without `--pool`, a disk returns to the storage that has it now, or had it at the time of the backup. */
async function poolOf(
  { deps }: Subject,
  { pool: named, mode }: TaskOf<"restore">,
  saved: SavedGuest,
  { target, element }: Destination,
): Promise<Pool | undefined> {
  const { pools } = deps;
  if (named !== undefined) return pools.named(named);
  const found = element && (volumeOf(deps, { target, element })?.pool ?? pools.directoryOf(readDisk(element)?.place));
  const name = [found && pools.declarationOf(found)?.name, saved.pools[target]].find((each) =>
    pools.declared.has(each ?? ""),
  );
  if (name !== undefined) return pools.named(name);
  // The hosts create replicas only in a declared pool, and another fleet's storage is not this one's.
  return found && mode !== "foreign" && pools.volumes(found).mirror === undefined ? found : undefined;
}

function destinationSentence({ target, usedBytes }: { target: string; usedBytes: number }, place: string): string {
  return `The disk ${target} is restored to ${place}, about ${formatBytes(usedBytes)}.`;
}
