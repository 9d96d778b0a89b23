/** When a guest's backup is due or overdue, when backups are verified, and when an export must end. */
import type { Backup } from "./catalog.ts";

const hourMs = 3_600_000;
/** A night, and half a day for the backups of one host. */
export const overdueMs = 36 * hourMs;
const verifiedMs = 7 * 24 * hourMs;
/** Hosts' clocks differ, but a backup from further in the future has a wrong time and proves nothing. */
const skewMs = hourMs;

export interface BackupTimes {
  /** When the last good backup was made. */
  readonly lastMs?: number | undefined;
  /** Since when backups of the guest are expected. */
  readonly sinceMs: number;
}

function credibleMs({ lastMs, sinceMs }: BackupTimes, nowMs: number): number {
  return lastMs !== undefined && lastMs <= nowMs + skewMs ? lastMs : sinceMs;
}

/** @param slotMs the last moment at which the daily backups were to begin */
export function isDue(times: BackupTimes, slotMs: number, nowMs: number): boolean {
  return Math.max(credibleMs(times, nowMs), times.sinceMs) < slotMs;
}

export function isOverdue(times: BackupTimes, nowMs: number): boolean {
  return nowMs - Math.max(credibleMs(times, nowMs), times.sinceMs) > overdueMs;
}

/** A guest's first backup is verified at once, and all of them weekly. */
export function needsVerification(backups: readonly Backup[], nowMs: number): boolean {
  const isFresh = (ms: number) => Math.abs(nowMs - ms) < verifiedMs;
  return (
    backups.length > 0 &&
    (backups.every(({ check }) => check === undefined) ||
      backups.some(({ check, createdMs }) => !isFresh(check?.atMs ?? createdMs)))
  );
}

const mebibyte = 2 ** 20;

/**
 * Returns the free space that the scratch files of an export need. QEMU fails the guest's writes if they cannot grow,
 * and ending an export takes time, so this includes three seconds of their fastest growth.
 * @param remainingBytes how much the files can still grow at most
 */
export function scratchReserve(remainingBytes: number, fastestBytesPerSecond: number): number {
  return Math.min(512 * mebibyte + 3 * fastestBytesPerSecond, 1.01 * Math.max(0, remainingBytes) + 64 * mebibyte);
}
