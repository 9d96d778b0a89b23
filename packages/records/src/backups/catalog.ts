/** What a fleet knows of its backups, and which of them belong to a guest. It reads nothing but their manifests. */
import type { DiskFingerprint } from "../disks.ts";

/** The time of a backup, and the beginning of its job's id. */
export const folderName = /^\d{8}T\d{6}Z-[\da-f]{8}$/;

export interface BackedUpDisk extends DiskFingerprint {
  readonly target: string;
  readonly bytes: number;
  /** The path or volume that was copied. */
  readonly place: string;
  /** How it was read (`backup-method.ts`). Release 0.5.0 has stored none of these three. */
  readonly method?: "scan" | "audit" | "bitmap" | "unchanged" | undefined;
  /** When all of it was last read. */
  readonly scannedMs?: number | undefined;
  /** What a stopped guest's files looked like. */
  readonly stamps?: readonly string[] | undefined;
}

/** A file has the digest `sha256`. An image of a manifest of version 2 has the digests of its parts instead. */
export interface FileDigests {
  readonly bytes: number;
  readonly sha256?: string | undefined;
  readonly header?: string | undefined;
  readonly body?: string | undefined;
  readonly tables?: string | undefined;
}

/** The longest period that a backup begins. */
export const levels = { quarter: 0, hour: 1, day: 2 } as const;

/** The file `manifest.json`, which a backup writes last. It is stored, so its field names are fixed. */
export interface Manifest {
  readonly version: 1 | 2;
  readonly guest: string;
  readonly uuid: string;
  /** Release 0.5.0 has stored none. */
  readonly guestId?: string | undefined;
  /** The name of the guest's first backup, by which release 0.5.0 tells guests with one UUID apart. */
  readonly series: string;
  /** Orders the backups of a UUID, whatever the clocks have shown. */
  readonly serial: number;
  readonly createdMs: number;
  readonly host: string;
  /** The backup on which this one's images are based. */
  readonly parent?: string | undefined;
  /** The version of the guest's state record at that time. */
  readonly record?: { readonly epoch: number; readonly serial: number } | undefined;
  readonly disks: readonly BackedUpDisk[];
  readonly files: Readonly<Record<string, FileDigests>>;
  /** @default levels.day */
  readonly level?: number | undefined;
  /** The schedule has made it, and no operator. */
  readonly isScheduled?: boolean | undefined;
  /** A bitmap has once missed a write of this guest, so each of its backups is a scan. */
  readonly distrustsBitmaps?: boolean | undefined;
  /** Its guest agent has answered during the backup. */
  readonly hadGuestAgent?: boolean | undefined;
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
  /** The id of its guest, or null if that is in doubt. Undefined until `withOwners` has assigned it. */
  readonly owner?: string | null | undefined;
  /** Its folder has the file `suspect.json`: it rests on a bitmap that may have missed writes. */
  readonly isSuspect?: boolean;
  /** The owner is not stored yet. */
  readonly isOwnerInferred?: boolean;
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
  readonly id: string;
  readonly uuid: string;
}

/** The backups of one UUID. */
export class GuestBackups {
  /** Newest first. */
  readonly all: readonly Backup[];
  readonly #byName: ReadonlyMap<string, Backup>;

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
  of({ id }: GuestIdentity): readonly Backup[] {
    return this.all.filter(({ owner }) => owner === id);
  }

  /** Groups the backups by guest. Those in doubt form one group for each series. */
  byOwner(): readonly (readonly Backup[])[] {
    return [...Map.groupBy(this.all, ({ owner, series }) => owner ?? series).values()];
  }

  lastGood(among: readonly Backup[]): Backup | undefined {
    return among.find((backup) => !backup.isSuspect && this.problemOf(backup) === undefined);
  }
}

/** Returns the year and month in a backup's name, as one number. */
export function monthOf({ name }: Pick<Folder, "name">): number {
  return Number(name.slice(0, 6));
}
