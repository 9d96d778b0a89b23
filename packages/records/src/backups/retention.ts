/**
 * Decides which backups are deleted. A backup expires only when both the clock and the fleet's later backups show that
 * its time has passed, so a clock that jumps ahead expires at most one more day with each night.
 */
import { type Backup, type Catalog, type Folder, GuestBackups, monthOf } from "./catalog.ts";

export interface Retention {
  readonly keepDays: number;
  /** The full backups of this many months stay as well. */
  readonly keepMonths: number;
}

const dayMs = 86_400_000;
/** A job may be unknown to this host for a moment, and the directory's server has its own clock. */
const unfinishedMs = dayMs;

/** Returns the folders to delete, each before those that it is based on. The caller skips what a job uses. */
export function expiredFolders(catalog: Catalog, retention: Retention, nowMs: number): readonly Folder[] {
  const past = catalog.backups.filter(({ createdMs }) => createdMs <= nowMs);
  /** Whether the fleet has made backups on `count` later days, or in as many later months. */
  const isFollowed = (unitOf: (backup: Backup) => number, count: number) => {
    const first = [...new Set(past.map(unitOf))].sort((a, b) => b - a)[count - 1] ?? Number.NEGATIVE_INFINITY;
    return (backup: Backup) => count === 0 || unitOf(backup) < first;
  };
  const hasLaterDays = isFollowed(({ createdMs }) => Math.floor(createdMs / dayMs), retention.keepDays);
  const hasLaterMonths = isFollowed(monthOf, retention.keepMonths);
  // A backup in doubt may be the last one of a deleted guest.
  const isExpired = (backup: Backup) =>
    typeof backup.owner === "string" &&
    nowMs - backup.createdMs > retention.keepDays * dayMs &&
    hasLaterDays(backup) &&
    (backup.parent !== undefined || hasLaterMonths(backup));
  // An unreadable manifest may name any other backup of its guest as its base.
  const isDecidable = (uuid: string) => !catalog.unreadable.some((each) => each.uuid === uuid);
  const expired = [...GuestBackups.byUuid(catalog)].flatMap(([uuid, backups]) => {
    const kept = keptOf(backups, isExpired);
    return isDecidable(uuid) ? backups.all.filter((backup) => !kept.has(backup)) : [];
  });
  const bases = new Set(catalog.backups.map(({ uuid, parent }) => `${uuid}/${parent}`));
  const abandoned = catalog.unfinished.filter(
    ({ uuid, name, modifiedMs }) =>
      isDecidable(uuid) && nowMs - modifiedMs > unfinishedMs && !bases.has(`${uuid}/${name}`),
  );
  return [...expired, ...abandoned].map(({ uuid, name }) => ({ uuid, name }));
}

function keptOf(backups: GuestBackups, isExpired: (backup: Backup) => boolean): ReadonlySet<Backup> {
  const last = backups.byOwner().flatMap((own) => [
    // If all are damaged, the newest may still be better than nothing.
    backups.lastGood(own) ?? own[0],
    own.find((backup) => backups.isVerified(backup)),
  ]);
  const wanted = [...last.filter((backup) => backup !== undefined), ...backups.all.filter((each) => !isExpired(each))];
  return new Set(wanted.flatMap((backup) => backups.chainOf(backup)));
}
