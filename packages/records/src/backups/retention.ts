/**
 * Decides which backups are deleted. A backup expires only when both the clock and the fleet's later backups show that
 * its time has passed, so a clock that jumps ahead expires at most one more day with each night.
 */
import { type Backup, type Catalog, type Folder, GuestBackups, levels, monthOf } from "./catalog.ts";

export interface Retention {
  readonly keepDays: number;
  /** The full backups of this many months stay as well. */
  readonly keepMonths: number;
  /** Chains end after `keepDays`, so only the first full backup of a month counts for `keepMonths`. */
  readonly endsChains?: boolean | undefined;
}

const dayMs = 86_400_000;
/** A job may be unknown to this host for a moment, and the directory's server has its own clock. */
const unfinishedMs = dayMs;

/** How long the scheduled backups within a day stay, by level. */
const thinnedMs = [dayMs / 4, 2 * dayMs];

/** The days and months in which backups were made. */
export interface BackupDates {
  readonly days: readonly number[];
  readonly months: readonly number[];
}

const dayOf = ({ createdMs }: Backup) => Math.floor(createdMs / dayMs);

export function datesOf(backups: readonly Backup[], nowMs: number): BackupDates {
  const past = backups.filter(({ createdMs }) => createdMs <= nowMs);
  return { days: [...new Set(past.map(dayOf))], months: [...new Set(past.map(monthOf))] };
}

/**
 * Returns the folders to delete, each before those that it is based on. The caller skips what a job uses.
 * @param dates those of the whole fleet, if the catalog has only some guests
 */
export function expiredFolders(
  catalog: Catalog,
  retention: Retention,
  nowMs: number,
  dates = datesOf(catalog.backups, nowMs),
): readonly Folder[] {
  /** Whether the fleet has made backups on `count` later days, or in as many later months. */
  const isFollowed = (unitOf: (backup: Backup) => number, units: readonly number[], count: number) => {
    const first = units.toSorted((a, b) => b - a)[count - 1] ?? Number.NEGATIVE_INFINITY;
    return (backup: Backup) => count === 0 || unitOf(backup) < first;
  };
  const hasLaterDays = isFollowed(dayOf, dates.days, retention.keepDays);
  const hasLaterMonths = isFollowed(monthOf, dates.months, retention.keepMonths);
  const isOld = (backup: Backup) => nowMs - backup.createdMs > retention.keepDays * dayMs && hasLaterDays(backup);
  // An unreadable manifest may name any other backup of its guest as its base.
  const isDecidable = (uuid: string) => !catalog.unreadable.some((each) => each.uuid === uuid);
  const expired = [...GuestBackups.byUuid(catalog)].flatMap(([uuid, backups]) => {
    const own = backups.byOwner();
    const newestMs = new Map(own.map(([newest]) => [newest?.owner, Math.min(nowMs, newest?.createdMs ?? 0)]));
    const isThinned = ({ isScheduled, level = levels.day, owner, createdMs }: Backup) =>
      isScheduled === true && (newestMs.get(owner) ?? 0) - createdMs > (thinnedMs[level] ?? Number.POSITIVE_INFINITY);
    const isIntact = (backup: Backup) => backups.problemOf(backup) === undefined;
    const monthly = new Set(own.flatMap((each) => [each, each.filter(isIntact)].flatMap(firstOfEachMonth)));
    const staysForMonths = (backup: Backup) =>
      (retention.endsChains ? monthly.has(backup) : backup.parent === undefined) && !hasLaterMonths(backup);
    // A backup in doubt may be the last one of a deleted guest.
    const isExpired = (backup: Backup) =>
      typeof backup.owner === "string" && (isThinned(backup) || (isOld(backup) && !staysForMonths(backup)));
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

function firstOfEachMonth(newestFirst: readonly Backup[]): readonly Backup[] {
  const full = newestFirst.filter(({ parent }) => parent === undefined);
  return [...new Map(full.map((backup) => [monthOf(backup), backup])).values()];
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
