/** What a fleet knows of its backups, and which of them belong to a guest. It reads nothing but their manifests. */
import { volumeNameIn } from "@berth/domain-xml";
import { type DiskFingerprint, isSameDisk } from "../disks.ts";

/** The time of a backup, and the beginning of its job's id. */
export const folderName = /^\d{8}T\d{6}Z-[\da-f]{8}$/;

export interface BackedUpDisk extends DiskFingerprint {
  readonly target: string;
  readonly bytes: number;
  /** The path or volume that was copied. */
  readonly place: string;
}

/** The file `manifest.json`, which a backup writes last. It is stored, so its field names are fixed. */
export interface Manifest {
  readonly version: 1;
  readonly guest: string;
  readonly uuid: string;
  /** Absent if the guest had no record yet. Release 0.5.0 has stored none. */
  readonly guestId?: string | undefined;
  /** Tells guests with one UUID apart, as Berth derives that from the name. It is the name of their first backup. */
  readonly series: string;
  /** Orders the backups of a UUID, whatever the clocks have shown. */
  readonly serial: number;
  readonly createdMs: number;
  readonly host: string;
  /** The backup on which this one's images are based. */
  readonly parent?: string | undefined;
  /** The version of the guest's state record at that time. */
  readonly record?: { readonly epoch: number; readonly serial: number } | undefined;
  /** The guest's `deletedEpoch` at that time, or 0. Release 0.5.0 has stored none. */
  readonly afterEpoch?: number | undefined;
  readonly disks: readonly BackedUpDisk[];
  readonly files: Readonly<Record<string, { readonly bytes: number; readonly sha256: string }>>;
  /** One sentence for each part of the guest that the backup lacks. */
  readonly leftOut: readonly string[];
}

/** The file `check.json`: the result of the last comparison of a backup's own files with their digests. */
export interface BackupCheck {
  readonly version: 1;
  readonly atMs: number;
  readonly problem?: string | undefined;
}

export interface Backup extends Manifest {
  /** The name of its folder. */
  readonly name: string;
  readonly check?: BackupCheck | undefined;
  /** Its folder has the file `deleted.json`: policy has deleted the guest after this backup. */
  readonly precedesDeletion?: boolean;
}

export interface Folder {
  readonly uuid: string;
  readonly name: string;
}

export interface Catalog {
  readonly backups: readonly Backup[];
  /** The folders whose manifest is damaged, or from a later release, and the time in the name of each. */
  readonly unreadable: readonly (Folder & { readonly createdMs: number })[];
  /** The folders without a manifest, and when each was last changed. */
  readonly unfinished: readonly (Folder & { readonly modifiedMs: number })[];
}

export interface GuestIdentity {
  /** Absent until the guest has a record. */
  readonly id?: string | undefined;
  readonly uuid: string;
  /** The disks that the guest writes to now. */
  readonly disks: readonly (DiskFingerprint & { readonly place: string; readonly target: string })[];
  /** Their backing images, and the disks that it has moved from. */
  readonly earlierPlaces: readonly string[];
  /** The last epoch of an earlier guest with its UUID. A new file may have the path and the inode of a deleted one. */
  readonly deletedEpoch?: number | undefined;
  /** The series that it was restored from, which it continues even after a deletion. */
  readonly restoredSeries?: readonly string[];
}

/** The backups of one UUID. */
export class GuestBackups {
  /** Newest first. */
  readonly all: readonly Backup[];
  readonly #byName: ReadonlyMap<string, Backup>;
  readonly #own = new WeakMap<GuestIdentity, ReadonlySet<Backup>>();

  constructor(backups: readonly Backup[]) {
    this.all = backups.toSorted((a, b) => b.serial - a.serial || b.createdMs - a.createdMs);
    this.#byName = new Map(backups.map((backup) => [backup.name, backup]));
  }

  static byUuid({ backups }: Pick<Catalog, "backups">): ReadonlyMap<string, GuestBackups> {
    return new Map([...Map.groupBy(backups, ({ uuid }) => uuid)].map(([uuid, own]) => [uuid, new GuestBackups(own)]));
  }

  get nextSerial(): number {
    return (this.all[0]?.serial ?? 0) + 1;
  }

  /** Returns the backup and those that it is based on, as far as they exist. The oldest is last. */
  chainOf(backup: Backup): readonly Backup[] {
    const parent = this.#byName.get(backup.parent ?? "");
    return parent !== undefined && parent.serial < backup.serial ? [backup, ...this.chainOf(parent)] : [backup];
  }

  /** Says why the backup cannot be restored, as far as that is known. */
  problemOf(backup: Backup): string | undefined {
    const chain = this.chainOf(backup);
    const damaged = chain.find(({ check }) => check?.problem !== undefined);
    if (damaged === backup) return backup.check?.problem;
    if (damaged !== undefined) return `it is based on ${damaged.name}, in which ${damaged.check?.problem}`;
    return this.missingBaseOf(backup);
  }

  missingBaseOf(backup: Backup): string | undefined {
    const missing = this.chainOf(backup).at(-1)?.parent;
    return missing && `it is based on ${missing}, which is missing`;
  }

  isVerified(backup: Backup): boolean {
    return this.problemOf(backup) === undefined && this.chainOf(backup).every(({ check }) => check !== undefined);
  }

  /** Returns the backups of this very guest, without those of another that has had its name. Newest first. */
  of(guest: GuestIdentity): readonly Backup[] {
    const { deletedEpoch = 0, restoredSeries = [] } = guest;
    const isRestored = ({ series }: Backup) => restoredSeries.includes(series);
    const isOfDeleted = ({ record, afterEpoch }: Backup) =>
      guest.deletedEpoch !== undefined &&
      ((record?.epoch ?? Infinity) <= deletedEpoch || (afterEpoch ?? Infinity) < deletedEpoch);
    // Whatever precedes a backup of the deleted guest is not the present guest's either.
    const deletedSerial = this.all.find(isOfDeleted)?.serial ?? -1;
    const possible = this.all.filter((backup) => backup.serial > deletedSerial || isRestored(backup));
    // A deletion that keeps the disks is followed by a rollback or by a successor, and only the file tells which.
    const markedSerial = this.all.find(({ precedesDeletion }) => precedesDeletion)?.serial ?? -1;
    const isOwn = (backup: Backup) => {
      if (backup.serial <= markedSerial) return hasFileOf(backup, guest);
      if (backup.guestId === undefined || guest.id === undefined) return hasDiskOf(backup, guest);
      // A guest whose record was lost has got another id, but is still on its file.
      return backup.guestId === guest.id || hasFileOf(backup, guest);
    };
    const { series } = possible.find((backup) => isRestored(backup) || isOwn(backup)) ?? {};
    return possible.filter((backup) => backup.series === series);
  }

  isOf(guest: GuestIdentity, backup: Backup): boolean {
    if (!this.#own.has(guest)) this.#own.set(guest, new Set(this.of(guest)));
    return this.#own.get(guest)?.has(backup) === true;
  }

  /**
   * Groups the backups that may be those of different guests. Release 0.5.0 could continue a deleted guest's series, so
   * the present guest is asked too. A new file may even have a deleted one's inode, so each deletion ends a group.
   */
  byOwner(present: GuestIdentity | undefined): readonly (readonly Backup[])[] {
    let deletions = 0;
    const ownerOf = (backup: Backup) => {
      if (backup.precedesDeletion) deletions += 1;
      return `${deletions} ${present && this.isOf(present, backup) ? "present" : backup.series}`;
    };
    return [...Map.groupBy(this.all, ownerOf).values()];
  }

  lastGood(among: readonly Backup[]): Backup | undefined {
    return among.find((backup) => this.problemOf(backup) === undefined);
  }

  /** Returns the base of the guest's next backup. A chain ends with its month, with damage and with a change of disks. */
  parentFor(guest: GuestIdentity, targets: readonly string[], next: Folder): Backup | undefined {
    const [last] = this.of(guest);
    if (last === undefined || this.problemOf(last) !== undefined) return undefined;
    const chain = this.chainOf(last);
    const hasSameDisks = last.disks.map(({ target }) => target).join() === targets.join();
    const isCurrent = chain.length < chainMax && monthOf(chain.at(-1) ?? last) === monthOf(next);
    return hasSameDisks && isCurrent ? last : undefined;
  }
}

/** Each further file of a chain slows every read, and is one more whose damage loses the newest backup. */
const chainMax = 40;

/** Returns the year and month in a backup's name, as one number. */
export function monthOf({ name }: Pick<Folder, "name">): number {
  return Number(name.slice(0, 6));
}

function hasFileOf({ disks }: Backup, guest: GuestIdentity): boolean {
  return disks.some((saved) => guest.disks.some((disk) => isSameDisk(saved, disk) && saved.inode === disk.inode));
}

/** A local disk gets another fingerprint whenever a migration copies it, so only its path counts. */
function hasDiskOf({ disks }: Backup, guest: GuestIdentity): boolean {
  return disks.some((saved) => {
    // A successor may have been given the earlier guest's disk as a further one.
    const candidates = guest.disks.filter(({ target }) => target === saved.target);
    const current = (candidates.length > 0 ? candidates : guest.disks).find(({ place }) => place === saved.place);
    if (current === undefined) return guest.earlierPlaces.includes(saved.place);
    const isComparable = [saved, current].every(({ shared, ids }) => shared && ids.length > 0);
    // The name of a pool's volume is never used twice.
    return !isComparable || volumeNameIn(saved.place) !== undefined || isSameDisk(saved, current);
  });
}
