/**
 * Decides when a guest's storage must say that the guest has state which the fleet has not recorded. A host that is cut
 * off or has no agent can tell the voters nothing, so it tells its successor with a file beside the guest's image.
 */
import { compareStateVersions, type StateVersion } from "../base/state-version.ts";
import type { GuestId } from "../base/types.ts";

export const switchBarrierSuffix = ".berth-switch";
/** A healthy fleet records a change of disks or firmware state well within this time. */
export const recordingMs = 1_000;

export interface DiskPlace {
  readonly target: string;
  readonly place: string;
}

/** A disk that was attached has no `from`. `to` is unknown while a snapshot is being made. */
export interface DiskSwitch {
  readonly target: string;
  readonly from?: string;
  readonly to?: string;
  /** The guest was seen on `to`. */
  readonly isDone?: true;
}

/** Stored beside an image, so its field names are fixed. */
export interface SwitchBarrier {
  readonly version: 1;
  readonly uuid: string;
  /** The newest state record that lacks the change. A later record ends the barrier, whether it is removed or not. */
  readonly record: StateVersion;
  readonly switches: readonly DiskSwitch[];
  readonly isFirmwareNewer: boolean;
}

export interface WatchedRecord {
  readonly version: StateVersion;
  /** The shared disks. Empty once the guest has stopped. */
  readonly disks: readonly DiskPlace[];
  /** The targets of all disks that the guest had when it was recorded. */
  readonly targets?: readonly string[];
  /** The shared image file beside which a start from this record looks for a barrier. */
  readonly image?: string;
  /** The record names a block job, so no other host starts from it. */
  readonly isSwitching?: true;
  /** The times and lengths of the firmware files just before they were read. */
  readonly firmwareStamp?: string;
}

/** What the agent tells the dead-man of a guest that it owns. */
export interface SwitchWatch {
  readonly guest: GuestId;
  readonly uuid: string;
  readonly firmware: readonly string[];
  /** One of Berth's jobs switches the disks. The voters have that job, and its recovery finds the outcome. */
  readonly isInOwnJob: boolean;
  /** The records from which a successor could start: the last that a majority has confirmed, and all later ones. */
  readonly records: readonly WatchedRecord[];
}

export interface LiveDisks {
  /** The writable disks. `mirror` is the image to which a block job may pivot. */
  readonly disks: readonly (DiskPlace & { readonly mirror?: string })[];
  /** A snapshot is being made while the guest executes. */
  readonly isSnapshotting: boolean;
}

/** Returns the switches away from the recorded disks that have happened, or can happen at any moment. */
export function switchesOf(recorded: readonly DiskPlace[], live: LiveDisks): DiskSwitch[] {
  return recorded.flatMap(({ target, place: from }): DiskSwitch[] => {
    const disk = live.disks.find((each) => each.target === target);
    if (disk === undefined) return [];
    if (disk.place !== from) return [{ target, from, to: disk.place, isDone: true }];
    if (disk.mirror !== undefined) return [{ target, from, to: disk.mirror }];
    return live.isSnapshotting ? [{ target, from }] : [];
  });
}

/**
 * Returns the barriers that must exist, by the image beside which each belongs.
 * @param overdueStamp the stamp of the firmware files, if it has differed from the confirmed record's for too long
 */
export function wantedBarriers(
  { uuid, isInOwnJob, records }: SwitchWatch,
  live: LiveDisks,
  overdueStamp: string | undefined,
): ReadonlyMap<string, SwitchBarrier> {
  const wanted = new Map<string, SwitchBarrier>();
  for (const watched of records) {
    const { version: record, image, firmwareStamp } = watched;
    const switches = isInOwnJob ? [] : [...switchesOf(watched.disks, live), ...attachedSince(watched, live)];
    const isFirmwareNewer = overdueStamp !== undefined && overdueStamp !== firmwareStamp;
    if (image !== undefined && (switches.length > 0 || isFirmwareNewer))
      wanted.set(image, { version: 1, uuid, record, switches, isFirmwareNewer });
  }
  return wanted;
}

/**
 * Whether the guest writes to a disk that a successor would miss, and no barrier says so. It must then stay paused until
 * the fleet has recorded the change.
 * @param hasBarrierFailed the storage has refused the last write of a barrier, or does not respond to it
 */
export function hasUnmarkedSwitch(
  { isInOwnJob, records }: SwitchWatch,
  live: LiveDisks,
  hasBarrierFailed: boolean,
): boolean {
  const isOutdated = (record: WatchedRecord) =>
    switchesOf(record.disks, live).some(({ isDone }) => isDone) || attachedSince(record, live).length > 0;
  const isUnmarked = ({ disks, image, isSwitching }: WatchedRecord) =>
    disks.length > 0 && (image === undefined || hasBarrierFailed) && isSwitching !== true;
  return !isInOwnJob && records.some((record) => isUnmarked(record) && isOutdated(record));
}

/** Whether a snapshot, a block job or an attachment has begun between two readings. Without an agent, it is no job's. */
export function beginsSwitch(before: LiveDisks, after: LiveDisks): boolean {
  if (before.isSnapshotting) return false;
  const imagesOf = ({ disks }: LiveDisks) => disks.flatMap(({ place, mirror }) => [place, mirror ?? place]);
  return after.isSnapshotting || imagesOf(after).some((image) => !imagesOf(before).includes(image));
}

function attachedSince({ targets }: WatchedRecord, live: LiveDisks): DiskSwitch[] {
  return live.disks.flatMap(({ target, place: to }) => (targets?.includes(target) === false ? { target, to } : []));
}

/** Adds a record, and drops those that no successor can start from any more. */
export function withRecord(
  earlier: readonly WatchedRecord[],
  latest: WatchedRecord,
  confirmed: StateVersion | undefined,
): readonly WatchedRecord[] {
  const older = earlier.filter(({ version }) => compareStateVersions(version, latest.version) < 0);
  return [...older.filter(({ version }) => !confirmed || compareStateVersions(version, confirmed) >= 0), latest];
}
