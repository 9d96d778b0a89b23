/**
 * Finds the guests of the backups that release 0.5.0 has made, whose manifests state no id. The evidence fades as guests
 * move and names are used again, so the fleet stores each result, and never asks again.
 */
import { volumeNameIn } from "@berth/domain-xml";
import { type DiskFingerprint, isSameDisk } from "../disks.ts";
import type { Backup, Catalog } from "./catalog.ts";

/** A guest whose disks remain. */
export interface PossibleOwner {
  readonly id: string;
  /** The disks that the guest writes to now. */
  readonly disks: readonly (DiskFingerprint & {
    readonly place: string;
    readonly target: string;
    readonly backing?: readonly string[];
  })[];
  /** That of its newest record. */
  readonly epoch: number;
  /** The last epoch of an earlier guest with its UUID. A new file may have the path and the inode of a deleted one. */
  readonly deletedEpoch?: number | undefined;
  /** The series that it was restored from, which it continues even after a deletion. */
  readonly restoredSeries?: readonly string[];
}

/** Gives every backup an `owner`. @param guestsOf returns the guests with a UUID */
export function withOwners(catalog: Catalog, guestsOf: (uuid: string) => readonly PossibleOwner[]): Catalog {
  const open = new Set(catalog.backups.flatMap(({ uuid, owner }) => (owner === undefined ? uuid : [])));
  if (open.size === 0) return catalog;
  const owners = new Map<Backup, string | null>();
  for (const [uuid, backups] of Map.groupBy(catalog.backups, ({ uuid }) => uuid))
    if (open.has(uuid)) for (const [backup, owner] of ownersOf(backups, guestsOf(uuid))) owners.set(backup, owner);
  const backups = catalog.backups.map((each) =>
    each.owner === undefined ? { ...each, owner: owners.get(each) ?? null, isOwnerInferred: true } : each,
  );
  return { ...catalog, backups };
}

function ownersOf(backups: readonly Backup[], guests: readonly PossibleOwner[]): ReadonlyMap<Backup, string | null> {
  const newestFirst = backups.toSorted((a, b) => b.serial - a.serial);
  const claims = guests.map((guest) => {
    const possible = possibleFor(guest, newestFirst);
    return { id: guest.id, possible: new Set(possible), proven: provenFor(guest, possible) };
  });
  return new Map(
    backups.map((backup) => {
      const proven = claims.filter((claim) => claim.proven.has(backup));
      if (proven.length === 1) return [backup, proven[0]?.id ?? null];
      const isDoubtful = claims.some(({ possible }) => possible.has(backup));
      return [backup, isDoubtful ? null : `${backup.uuid}.${backup.series}`];
    }),
  );
}

/** Whatever precedes a backup of a deleted guest is not the present guest's either. */
function possibleFor({ deletedEpoch, restoredSeries }: PossibleOwner, newestFirst: readonly Backup[]) {
  const isOfDeleted = ({ record }: Backup) => record !== undefined && record.epoch <= (deletedEpoch ?? -1);
  const deletedSerial = newestFirst.find(isOfDeleted)?.serial ?? -1;
  return newestFirst.filter(({ serial, series }) => serial > deletedSerial || restoredSeries?.includes(series));
}

/** One backup with the guest's disk proves its series, as far back as the epochs fall. Epochs begin anew with a name. */
function provenFor(guest: PossibleOwner, possible: readonly Backup[]): ReadonlySet<Backup> {
  const isRestored = ({ series }: Backup) => guest.restoredSeries?.includes(series) === true;
  const proven = new Set(possible.filter(isRestored));
  for (const series of Map.groupBy(possible, ({ series }) => series).values()) {
    let epoch = guest.epoch;
    const end = series.findIndex(({ record }) => {
      const before = epoch;
      epoch = record?.epoch ?? 0;
      return epoch > before;
    });
    const unbroken = end < 0 ? series : series.slice(0, end);
    const isEvidence = (each: Backup) => (each.owner === undefined ? hasDiskOf(each, guest) : each.owner === guest.id);
    if (unbroken.some(isEvidence)) for (const each of unbroken) proven.add(each);
  }
  return proven;
}

/** A local disk gets another fingerprint whenever a migration copies it, so only its path counts. */
function hasDiskOf({ disks }: Backup, guest: PossibleOwner): boolean {
  return disks.some((saved) => {
    // A successor may have been given the earlier guest's disk as a further one.
    const candidates = guest.disks.filter(({ target }) => target === saved.target);
    const among = candidates.length > 0 ? candidates : guest.disks;
    const current = among.find(({ place }) => place === saved.place);
    if (current === undefined) return among.some(({ backing }) => backing?.includes(saved.place));
    const isComparable = [saved, current].every(({ shared, ids }) => shared && ids.length > 0);
    // The name of a pool's volume is never used twice.
    return !isComparable || volumeNameIn(saved.place) !== undefined || isSameDisk(saved, current);
  });
}
