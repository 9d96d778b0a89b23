/** Decides what a backup is based on, and how much of each disk it reads. */
import { isSameValue } from "../same-value.ts";
import { type BackedUpDisk, type Backup, type GuestBackups, levels, monthOf } from "./catalog.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** Each further file of a chain slows every read, and is one more whose damage loses the newest backup. */
const chainMax = 60;
const scanMs = 7 * dayMs;

export interface NextBackup {
  readonly name: string;
  readonly nowMs: number;
  /** When the daily backups last began. */
  readonly dailySlotMs: number;
  readonly isFull: boolean;
  /** The guest is backed up several times a day, so that most of its backups are thinned. */
  readonly isFrequent: boolean;
  /** A chain also ends after this many days. Undefined if only its month ends it. */
  readonly chainDays: number | undefined;
  readonly disks: readonly Pick<BackedUpDisk, "target" | "bytes">[];
}

export interface Lineage {
  readonly level: number;
  /** The parent and its bases, newest first. Empty for a full backup. */
  readonly base: readonly Backup[];
  /** The backups that lead from the parent to the last one, newest first. Their clusters are stored again. */
  readonly since: readonly Backup[];
}

/**
 * A backup has the level of the longest period that it begins, and its parent is the newest backup of at least that
 * level. So no backup that stays depends on one that is thinned.
 * @param last the guest's newest backup
 */
export function lineageOf(backups: GuestBackups, last: Backup | undefined, next: NextBackup): Lineage {
  const fresh = { level: levels.day, base: [], since: [] };
  if (last === undefined || backups.problemOf(last) !== undefined) return fresh;
  const chain = backups.chainOf(last);
  const first = chain.at(-1) as Backup;
  const fits = ({ disks }: Backup) =>
    disks.length === next.disks.length &&
    disks.every(
      ({ target, bytes, method }, index) =>
        // Release 0.5.0 has written no lists to compare with.
        method !== undefined && target === next.disks[index]?.target && bytes <= next.disks[index].bytes,
    );
  if (!chain.every(fits)) return fresh;
  const full = { ...fresh, since: chain };
  const isNewDay = last.createdMs < next.dailySlotMs;
  const isOld = Math.round((next.nowMs - first.createdMs) / dayMs) >= (next.chainDays ?? Number.POSITIVE_INFINITY);
  if (next.isFull || monthOf(first) !== monthOf(next) || (isNewDay && isOld)) return full;
  const isNewHour = Math.floor(last.createdMs / hourMs) !== Math.floor(next.nowMs / hourMs);
  const begins = isNewDay || !next.isFrequent ? levels.day : isNewHour ? levels.hour : levels.quarter;
  for (let level: number = begins; level <= levels.day; level += 1) {
    const at = chain.findIndex((each) => (each.level ?? levels.day) >= level);
    if (chain.length - at < chainMax) return { level, base: chain.slice(at), since: chain.slice(0, at) };
  }
  return full;
}

export function bitmapName({ name }: Pick<Backup, "name">): string {
  return `berth-${name}`;
}

export interface Bitmap {
  readonly name: string;
  readonly isRecording: boolean;
  readonly isInconsistent: boolean;
}

export interface DiskFacts extends Pick<BackedUpDisk, "target" | "bytes" | "stamps"> {
  readonly nowMs: number;
  /** Those on the present top image of a running guest's disk. */
  readonly bitmaps: readonly Bitmap[];
  /** The epoch of a stopped guest's record. */
  readonly stoppedEpoch: number | undefined;
  /** The guest's promise asks for a scan every time. */
  readonly alwaysScans: boolean;
}

/**
 * `bitmap`: only what the bitmap names is read. `audit`: a scan that also checks the bitmap. `unchanged`: nothing is
 * read. A scan is always right, and the others only save reading.
 */
export type Method = NonNullable<BackedUpDisk["method"]>;

export function methodFor({ base, since }: Lineage, facts: DiskFacts): Method {
  const last = since[0] ?? base[0];
  if (last === undefined) return "scan";
  const saved = last.disks.find(({ target }) => target === facts.target);
  if (saved === undefined || last.isSuspect || facts.alwaysScans) return "scan";
  // No bitmap names the new part of a grown volume.
  const parentBytes = base[0]?.disks.find(({ target }) => target === facts.target)?.bytes ?? saved.bytes;
  if (saved.bytes !== facts.bytes || parentBytes !== facts.bytes) return "scan";
  const ageMs = facts.nowMs - (saved.scannedMs ?? Number.NEGATIVE_INFINITY);
  const mayBeSpared = base.length > 0 && ageMs >= 0 && ageMs < scanMs;
  const isSameFile = facts.stamps !== undefined && isSameValue(facts.stamps, saved.stamps);
  if (isSameFile && facts.stoppedEpoch === last.record?.epoch) {
    const isEmpty = ({ files }: Backup) => files[listName(facts.target)]?.bytes === 0;
    return mayBeSpared && since.every(isEmpty) ? "unchanged" : "scan";
  }
  const bitmap = facts.bitmaps.find(({ name }) => name === bitmapName(last));
  if (bitmap === undefined || !bitmap.isRecording || bitmap.isInconsistent || last.distrustsBitmaps) return "scan";
  return mayBeSpared ? "bitmap" : "audit";
}

/** The backup whose audit has found the miss may have failed, or been deleted. @param own the guest's backups */
export function distrustsBitmaps(own: readonly Backup[]): boolean {
  return own.some((backup) => backup.isSuspect || backup.distrustsBitmaps);
}

export const imageName = (target: string) => `${target}.qcow2`;
export const listName = (target: string) => `${target}.blocks`;

/** Returns the backups that may lack what an audit has found outside the bitmap. @param own the guest's, newest first */
export function suspectBackups(own: readonly Backup[], target: string): readonly Backup[] {
  const diskOf = (backup: Backup | undefined) => backup?.disks.find((disk) => disk.target === target);
  const scannedMs = diskOf(own[0])?.scannedMs;
  return own.filter((backup) => {
    const { method, scannedMs: after } = diskOf(backup) ?? {};
    return after === scannedMs && (method === "bitmap" || method === "unchanged");
  });
}
