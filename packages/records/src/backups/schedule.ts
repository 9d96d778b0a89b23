/** When a guest's backup is due or overdue, when backups are verified, and when an export must end. */
import type { Backup } from "./catalog.ts";

const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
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

/** Returns the last moment at which a guest's backup was to begin. Its periods count from the daily one. */
export function slotOf(dailySlotMs: number, periodMs: number, nowMs: number): number {
  return periodMs >= dayMs ? dailySlotMs : nowMs - ((nowMs - dailySlotMs) % periodMs);
}

/** A host needs up to half a period for the backups of all its guests, and a short period may meet a long backup. */
export function overdueMs(periodMs: number): number {
  return periodMs + Math.max(periodMs / 2, hourMs);
}

export function isOverdue(times: BackupTimes, nowMs: number, periodMs = dayMs): boolean {
  return nowMs - Math.max(credibleMs(times, nowMs), times.sinceMs) > overdueMs(periodMs);
}

/** Each backup is verified once when it is new, and then weekly. Returns the time of its next verification. */
export function verificationMs({ check }: Backup, nowMs: number): number {
  return check === undefined || check.atMs > nowMs + verifiedMs ? 0 : check.atMs + verifiedMs;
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
