/** Keeps what a restore is about to take from a guest, and describes the restore for the guest's record. */
import { isRecordCurrent } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import { writtenImages } from "@berth/records/backups/last-restore";
import { isFound, isSameDisk, sourceAt } from "@berth/records/disks";
import type { LastRestore } from "@berth/records/record-extension";
import type { StateRecord, StoredRecord } from "@berth/records/state-record";
import { encodeRecord } from "../../storage/records/record-encoding.ts";
import { inspect, type TaskControl, type TaskOf, type TaskSubject } from "../shared/task-context.ts";
import { keptSharedPath, readFirmwareFiles } from "./firmware-files.ts";
import { readFormerState, saveFormerState } from "./former-state.ts";
import type { FirmwareStates } from "./saved-guest.ts";

type Job = TaskSubject & Pick<TaskControl, "signal">;

/** It can be repeated, also on another host. @param returning the record whose disks an undoing gives back */
export async function noteRestore(
  job: Job,
  { source, series, mode, isRefresh, dropped = [] }: TaskOf<"use-restored">,
  restored: readonly WrittenDisk[],
  held: StoredRecord | undefined,
  returning: StateRecord | undefined,
): Promise<LastRestore> {
  const { deps, jobId } = job;
  if (held?.extension?.lastRestore?.job === jobId) return held.extension.lastRestore;
  // The image below a disk's snapshots outlasts their deletion.
  const lastingPlace = ({ target, source: { place } }: WrittenDisk) => {
    const written = returning ? writtenImages(returning, [target]).map(({ path }) => path) : [];
    return (
      returning?.disks.find((disk) => disk.target === target)?.backing.findLast((path) => written.includes(path)) ??
      place
    );
  };
  const note = { job: jobId, disks: Object.fromEntries(restored.map((disk) => [disk.target, lastingPlace(disk)])) };
  const targets = [...restored.map(({ target }) => target), ...dropped];
  const images = held === undefined ? [] : writtenImages(held, targets);
  if (held !== undefined && !isRefresh && readFormerState(deps.config.stateDir, held.uuid, jobId) === undefined) {
    const { applied: _, ...record } = held;
    const isCurrent = isRecordCurrent(held, deps.ownership.guest(job.guest)?.requiredRecord);
    await saveFormerState(deps.config.stateDir, jobId, {
      record: encodeRecord(record),
      atMs: Date.now(),
      targets,
      modifiedMs: await modificationTimes(job, images),
      firmware: isCurrent ? await firmwareOf(job, held).catch(() => undefined) : undefined,
    });
  }
  if (series !== undefined && "name" in source) {
    const places = restored.map((disk) => ({ path: disk.source.place, shared: true, ids: [] }));
    return { ...note, spare: { backup: source.name, series, modifiedMs: await modificationTimes(job, places) } };
  }
  const former = { host: deps.home.self, places: images.map(({ path }) => path) };
  return mode === "replace" && held !== undefined && restored.length > 0 ? { ...note, former } : note;
}

/** The storage of the old disks may be the reason for the restore, so a file that cannot be inspected is left out. */
async function modificationTimes(
  { deps }: Job,
  images: readonly { readonly path: string; readonly shared: boolean; readonly ids: readonly string[] }[],
): Promise<Record<string, number>> {
  const times = images.map(async (image) => {
    const [here] = image.path.startsWith("/") ? await inspect(deps, [sourceAt(image.path)]).catch(() => []) : [];
    const isSame = here !== undefined && (image.ids.length === 0 || isSameDisk(image, here));
    return isSame && here.stamp !== undefined ? [[image.path, here.stamp.modifiedMs] as const] : [];
  });
  return Object.fromEntries((await Promise.all(times)).flat());
}

/** A record has no copy of state on shared storage, which an earlier attempt may have set aside already. */
async function firmwareOf({ deps, jobId, signal }: Job, { firmware }: StoredRecord) {
  const states: FirmwareStates = [];
  for (const { kind, shared, files, ...location } of firmware) {
    const paths = shared ? [keptSharedPath(location.path, jobId), location.path] : [];
    const path = paths[(await inspect(deps, paths)).findIndex(isFound)];
    const contents = path === undefined ? files : await readFirmwareFiles({ ...location, kind, path }, signal);
    if (contents === undefined) return undefined;
    states.push({ kind, files: contents });
  }
  return states;
}
