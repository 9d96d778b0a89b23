/**
 * Backs a guest up. The task changes nothing of the guest, and yields to whatever else concerns it; its job then waits,
 * and begins again on the host that has the guest by then. A folder counts only once it has its manifest.
 */

import { setTimeout as delay } from "node:timers/promises";
import type { GuestId } from "@berth/claims";
import {
  childNamed,
  deviceKey,
  devicesIn,
  disksByTarget,
  type FirmwareLocation,
  firmwareLocations,
  hasEncryptedImage,
  isSeedPath,
  isWritableDisk,
  newElement,
  readDisk,
  unsavedFirmware,
  withChild,
  writeXml,
  writtenDisks,
  writtenShares,
  type XmlElement,
} from "@berth/domain-xml";
import { agentChannel } from "@berth/drivers/libvirt/guest-agent";
import { formatBytes, formatCount, type GuestPromise, guestWord } from "@berth/model";
import { statedText } from "@berth/planner";
import { distrustsBitmaps, lineageOf, suspectBackups } from "@berth/records/backups/backup-method";
import { GuestBackups, type Manifest } from "@berth/records/backups/catalog";
import { dayMs } from "@berth/records/backups/schedule";
import { fingerprintOf } from "@berth/records/disks";
import { StepDelayed } from "@berth/records/jobs/job-turn";
import { isSameValue } from "@berth/records/same-value";
import { uuidIn } from "@berth/records/written-disks";
import { withToolSupervisor } from "@berth/storage";
import { BackupImages } from "@berth/storage/backups";
import { promiseOf } from "../../core/tasks.ts";
import { periodOf } from "../../guests/backup-period.ts";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import { lastEpoch } from "../delete/delete-disks.ts";
import { requireId } from "../shared/first-record.ts";
import {
  type DiskGuest,
  inspect,
  isAtHome,
  openIfActive,
  type PlannedTask,
  readTaskDisks,
  redefine,
  refusal,
  requireImages,
  requireUsableDisks,
  type TaskControl,
  type TaskDependencies,
  type TaskDisk,
  type TaskOf,
} from "../shared/task-context.ts";
import { volumeOf } from "../volumes/volume-guest.ts";
import { lastSlotMs } from "./daily-slot.ts";
import { type CopyJob, copyRunning, copyStopped } from "./disk-copies.ts";
import { readFirmwareFiles } from "./firmware-files.ts";
import { hasBackupTag, type KnownGuest, whyNotInPlain, whyUnsupported } from "./guest-identity.ts";
import { seal, tpmContext } from "./recovery-key.ts";
import { digestOf, type SavedGuest, savedFiles, savedPromiseSchema } from "./saved-guest.ts";

type Subject = Pick<DiskGuest, "deps" | "guest" | "jobId">;

const watchMs = 100;

export async function backUp(subject: Subject, task: TaskOf<"back-up">): Promise<PlannedTask> {
  const { deps, guest } = subject;
  requireSupported(deps, guest);
  await deps.backups.directory().requireUsable();
  const sentences: string[] = [];
  const foreign = deps.exports.yields(guest) ? undefined : (await deps.hypervisors.of(guest)).histories?.jobs(guest);
  return {
    sentences: [`${guest} is backed up to ${deps.backups.directory().path}.`],
    isHarmless: true,
    delay: whyYield(deps, guest) ?? (foreign?.name && `${foreign.name} of ${guest} is running`),
    run: async (control) => void sentences.push(...(await run(subject, task, control))),
    results: () => sentences,
  };
}

function requireSupported(deps: TaskDependencies, guest: GuestId) {
  const { promise, identity } = deps.backups.guest(guest) ?? {};
  if (promise === undefined) throw refusal(`the policy does not promise ${guest}`);
  const why = whyUnsupported(promise, identity) ?? whyNotInPlain(promise, identity?.isEncrypted === true);
  if (why !== undefined) throw refusal(`${guest} cannot be backed up: ${why}`);
  requireImages(deps, guest);
  return { promise, identity: identity as KnownGuest };
}

function whyYield(deps: TaskDependencies, guest: GuestId): string | undefined {
  const other = deps.backups.openJobs().find(({ guests }) => guests.includes(guest));
  if (other !== undefined) return `\`berth ${other.command}\` comes first`;
  const view = deps.ownership.guest(guest);
  const isSettled = view?.owned === true ? ["running", "suspended"].includes(view.phase) : isAtHome(deps, guest);
  return isSettled ? undefined : `${guest} is starting, stopping or moving; see \`berth explain ${guestWord(guest)}\``;
}

/** Makes the backup yield to a job, a start, a move or a change of the promise. */
async function watch({ deps, guest }: Subject, promise: GuestPromise, ended: AbortSignal): Promise<void> {
  const isOwned = deps.ownership.owns(guest);
  for (let seen = deps.policy.promises.get(guest); !ended.aborted; await delay(watchMs)) {
    const now = deps.policy.promises.get(guest);
    const why =
      whyYield(deps, guest) ??
      (isOwned !== deps.ownership.owns(guest) ? `${guest} was started or stopped` : undefined) ??
      (now !== seen && (!now || statedText(now) !== statedText(promise)) ? "its promise has changed" : undefined);
    if (why !== undefined && !ended.aborted) return deps.exports.interrupt(guest, why);
    seen = now;
  }
}

async function run(subject: Subject, task: TaskOf<"back-up">, control: TaskControl): Promise<readonly string[]> {
  const { deps, guest, jobId } = subject;
  if (!deps.ownership.owns(guest)) await requireId(deps, guest, control.signal);
  const { promise, identity } = requireSupported(deps, guest);
  if (!identity.isRecorded) throw new StepDelayed(`${guest} is not recorded yet`);
  const [directory, createdMs] = [deps.backups.directory(), Date.now()];
  const folder = { uuid: identity.uuid, name: `${timeName(createdMs)}-${jobId.slice(0, 8)}` };
  const backups = new GuestBackups((await deps.backups.catalog(identity.uuid, directory)).backups);
  const record = deps.startCheck.recordOf(guest);
  const own = backups.of(identity);
  const plan = deps.backups.requirePlan();
  const lineageFor: CopyJob["lineageFor"] = (disks) =>
    lineageOf(backups, own[0], {
      name: folder.name,
      nowMs: createdMs,
      dailySlotMs: lastSlotMs(plan.at, createdMs),
      isFull: task.isFull === true,
      isFrequent: periodOf(promise) < dayMs,
      chainDays: plan.endsChains ? plan.keepDays : undefined,
      disks,
    });
  await directory.create(folder, control.signal);
  try {
    // The last backup keeps its bases from being deleted. If it is gone already, the copy notices.
    await using _kept = own[0] && (await directory.keepWhileReading([own[0]], jobId).catch(() => undefined));
    const watching = new AbortController();
    const copying = { folder, nowMs: createdMs, last: own[0], alwaysScans: hasBackupTag(promise, "scan"), lineageFor };
    const { texts, lineage, disks, leftOut, hadGuestAgent } = await deps.exports
      .yielding(guest, (yielded) => {
        queueMicrotask(() => void watch(subject, promise, watching.signal));
        const signal = AbortSignal.any([control.signal, yielded]);
        return capture({ ...control, ...subject, ...copying, signal, promise });
      })
      .finally(() => watching.abort());
    const written: Manifest["files"] = Object.assign({}, ...disks.map(({ files }) => files));
    const images = new BackupImages(directory, folder);
    const files = { ...(task.version === 2 ? written : await images.withWholeDigests(written, control)) };
    for (const [file, text] of Object.entries(texts)) {
      await directory.write(`${folder.uuid}/${folder.name}/${file}`, text, control.signal);
      files[file] = digestOf(text);
    }
    const wrong = disks.filter(({ missed }) => missed > 0);
    for (const { target, missed } of wrong) {
      const suspects = suspectBackups(own, target);
      for (const suspect of suspects) await directory.markSuspect(suspect);
      const text = `QEMU has not recorded ${formatCount(missed, "changed block")} of the disk ${target} of ${guest}, so ${formatCount(suspects.length, "backup")} since its last scan may lack them; from now on, each backup reads all of its data`;
      deps.eventLog.write({ level: "alarm", code: "BACKUP", guest, text });
      control.warn(text);
    }
    const manifest: Manifest = {
      version: task.version ?? 1,
      guest,
      uuid: folder.uuid,
      guestId: identity.id,
      series: own[0]?.series ?? folder.name,
      serial: backups.nextSerial,
      createdMs,
      host: deps.home.self,
      parent: lineage.base[0]?.name,
      level: lineage.level,
      isScheduled: task.isScheduled,
      distrustsBitmaps: distrustsBitmaps(own) || wrong.length > 0 || undefined,
      record: record && { epoch: record.epoch, serial: record.serial },
      disks: disks.map(({ files: _files, readBytes: _read, missed: _missed, ...disk }) => disk),
      files,
      hadGuestAgent,
      leftOut,
    };
    control.check();
    await directory.write(`${folder.uuid}/${folder.name}/manifest.json`, `${JSON.stringify(manifest, null, 2)}\n`);
    const stored = formatBytes(Object.values(files).reduce((sum, { bytes }) => sum + bytes, 0));
    const read = formatBytes(disks.reduce((sum, { readBytes }) => sum + readBytes, 0));
    const kind = lineage.base.length === 0 ? "full" : "incremental";
    return [
      ...leftOut,
      `The ${kind} backup ${folder.name} of ${guest} is complete, and takes ${stored}. It has read ${read}.`,
    ];
  } catch (error) {
    // The directory may hang. What stays there has no manifest, and is deleted later.
    withToolSupervisor(undefined, () => directory.remove(folder)).catch(() => {});
    throw error;
  }
}

interface Capture extends CopyJob {
  readonly promise: GuestPromise;
}

async function capture(job: Capture) {
  const { deps, guest, promise, folder } = job;
  await redefine(deps, guest);
  await using running = await openIfActive(deps, guest);
  if ((running !== undefined) !== deps.ownership.owns(guest)) throw new StepDelayed(`${guest} is starting or stopping`);
  const next = await nextDefinition(deps, guest);
  if (next === undefined) throw refusal(`this host has no definition of ${guest}`);
  const present = (await running?.definition()) ?? next;
  if (uuidIn(writeXml(present)) !== folder.uuid) throw new StepDelayed(`${guest} is not recorded yet`);
  const disks = (await readTaskDisks(deps, present)).filter(({ element }) => !childNamed(element, "shareable"));
  const why = whyNotSaved(promise, disks, running !== undefined);
  if (why !== undefined) throw refusal(`${guest} cannot be backed up: ${why}`);
  if (running === undefined) await requireUsableDisks(deps, guest, next, "copy");
  let firmware: SavedGuest["firmware"] = [];
  const readState = async () => {
    firmware = await Promise.all(firmwareLocations(present).map((location) => savedFirmware(job, location)));
  };
  const targets = disks.map(({ target }) => target);
  const copied = running
    ? await copyRunning(job, running, disks, readState)
    : await whileOff(job, disks, () => readState().then(() => copyStopped(job, disks)));
  const saved: SavedGuest = {
    version: 1,
    promise: savedPromiseSchema.parse(promise),
    isStopped: deps.ownership.guest(guest)?.stoppedBy !== undefined,
    pools: Object.fromEntries(disks.flatMap((disk) => poolNameOf(deps, disk))),
    firmware,
  };
  const texts = {
    [savedFiles.definition]: writeXml(withDisks(next, disks)),
    [savedFiles.guest]: `${JSON.stringify(saved, null, 2)}\n`,
  };
  const described = copied.disks.map((copy, index) => {
    const disk = disks[index] as TaskDisk;
    return { ...fingerprintOf(disk), place: readDisk(disk.element)?.place ?? "", ...copy };
  });
  const hadGuestAgent = agentChannel(present) === "connected" || undefined;
  return { lineage: copied.lineage, disks: described, texts, hadGuestAgent, leftOut: leftOutOf(job, next, targets) };
}

function whyNotSaved(promise: GuestPromise, disks: readonly TaskDisk[], isRunning: boolean): string | undefined {
  const isEncrypted = disks.some(({ element }) => hasEncryptedImage(element));
  if (disks.length === 0) return "it has no disk of its own";
  if (isEncrypted && !isRunning) return "its encrypted disks can be read only while it runs";
  return whyNotInPlain(promise, isEncrypted);
}

/** Discards the copy of a guest that may have run meanwhile. No lock keeps it off, so a majority is asked. */
async function whileOff<Result>(
  job: Capture,
  disks: readonly TaskDisk[],
  copy: () => Promise<Result>,
): Promise<Result> {
  const { deps, guest } = job;
  const obstacle = (await promiseOf(deps.startCheck.dataObstacles([guest]))).get(guest);
  if (obstacle !== undefined) throw refusal(`the state of ${guest} is not here: ${obstacle.why}`);
  const epoch = lastEpoch(deps, guest);
  const result = await copy();
  const stamps = (found: readonly Pick<TaskDisk, "stamp">[]) => found.map(({ stamp }) => stamp ?? null);
  const files = disks.filter(({ file }) => file !== undefined);
  const after = await inspect(
    deps,
    files.map(({ file = "" }) => file),
  );
  const latest = await deps.pools.records.lastEpoch(guest);
  if (latest === undefined || latest > epoch || !isAtHome(deps, guest) || !isSameValue(stamps(files), stamps(after)))
    throw new StepDelayed(`${guest} may have run during its backup`);
  return result;
}

async function savedFirmware({ deps, folder, signal }: Capture, location: FirmwareLocation) {
  const [found] = await inspect(deps, [location.path]);
  if (found?.status.is === "missing") return null;
  const files = await readFirmwareFiles(location, signal);
  if (location.kind === "nvram") return { kind: location.kind, files };
  const { publicKey } = deps.backups.requirePlan();
  return { kind: location.kind, sealed: seal(JSON.stringify(files), publicKey, tpmContext(folder)) };
}

function poolNameOf(deps: TaskDependencies, disk: TaskDisk): [target: string, pool: string][] {
  const pool = volumeOf(deps, disk)?.pool ?? deps.pools.directoryOf(disk.file);
  const name = pool && deps.pools.declarationOf(pool)?.name;
  return name === undefined ? [] : [[disk.target, name]];
}

/** A running guest may still have a disk that its next start lacks. */
function withDisks(next: XmlElement, disks: readonly TaskDisk[]): XmlElement {
  const added = disks.flatMap(({ target, element }) => (disksByTarget(next).has(target) ? [] : element));
  return withChild(next, newElement("devices", {}, [...devicesIn(next), ...added]));
}

function leftOutOf({ deps, guest }: Subject, next: XmlElement, saved: readonly string[]): readonly string[] {
  const media = [...disksByTarget(next).values()].filter((disk) => !isWritableDisk(disk));
  const others = writtenDisks(next).filter(({ target }) => !saved.includes(target));
  const hasSnapshots = Boolean(deps.startCheck.recordOf(guest)?.extension?.history?.packed);
  const parts = [
    ...others.map(({ target, source }) => `the disk ${target} (${source.place})`),
    ...media.flatMap((disk) => {
      const { place = "" } = readDisk(disk) ?? {};
      return isSeedPath(place) ? [] : `the read-only disk ${deviceKey(disk)} (${place})`;
    }),
    ...writtenShares(next).map(({ source }) => `the shared directory ${source.place}`),
    ...(devicesIn(next).some(({ name }) => name === "hostdev") ? ["the data on its host devices"] : []),
    ...unsavedFirmware(next),
    ...(hasSnapshots ? ["its snapshots"] : []),
  ];
  return parts.map((part) => `The backup does not include ${part}.`);
}

function timeName(ms: number): string {
  return new Date(ms).toISOString().replace(/[-:]|\.\d+/g, "");
}
