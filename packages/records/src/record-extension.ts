/** The parts of a state record that releases up to 0.2.0+e1c7737 do not know. They are stored and sent. */
import type { DiskSwitch } from "@berth/claims";
import type { DiskFingerprint, FileStamp } from "./disks.ts";

export interface RecordedBase extends DiskFingerprint {
  readonly path: string;
  readonly stamp?: FileStamp;
  /** The guest has written to the image, so no copy can take its place. */
  readonly isWritten?: true;
  /** A hash of the whole file. Absent while it is being computed. */
  readonly digest?: string;
}

/** A directory of its host that the guest writes to. `ids` is empty if the owner could not inspect it. */
export interface RecordedShare extends DiskFingerprint {
  readonly path: string;
  readonly mount?: string;
}

/** An image file as the guest last had it. */
export interface RecordedSize {
  readonly format: "raw" | "qcow2";
  /** The size of the disk in the image. For a raw one it is the length of the file, with any LUKS header. */
  readonly virtualBytes: number;
  /** The length of the file during the run, or at its end if `stoppedMs` is set. */
  readonly fileBytes: number;
  /** The file's modification time once the guest was stopped. Absent while it runs, and after a failure. */
  readonly stoppedMs?: number;
  /** The run has begun on a file that was shorter than its tables, so that this alone prevents no failover. */
  readonly isShort?: true;
}

/** An image that has the last writes of a disk. */
export interface LatestImage {
  readonly latest: string;
  /** The modification time that `latest` had when the guest was stopped. */
  readonly writtenMs?: number;
  /** `latest` is an overlay on another image that the guest has written, which is easily copied in its place. */
  readonly hasSnapshot?: true;
}

/** An image of a disk whose last writes went to another image. */
export interface DiskVersion extends LatestImage {
  /**
   * `copy`: the guest was given it, and has never run on it. `stated`: the guest has left it, but policy has named it
   * ever since. `left`: the guest has left it, and so has policy.
   */
  readonly is: "copy" | "stated" | "left";
  /** The other images that the guest leaves when it starts on this one, which may be a copy of any of them. */
  readonly others?: readonly LatestImage[];
}

/** libvirt's metadata of a guest's snapshots and backup checkpoints. */
export interface GuestHistory {
  /** In the driver's encoding. Empty if the guest has neither. */
  readonly packed: string;
  /** The images that the guest would write to after a revert to one of its internal snapshots. */
  readonly revertsTo: readonly string[];
}

/**
 * Why a guest has not run since its last host, its home, made the record. `stopped`: an operator or policy keeps it
 * off. `removed`: policy deletes it or no longer names it. `wanted`: it is to run again, and the record has every
 * change made while it was off. `deleted`: its definition and disks are gone too, so its name is free for a new guest.
 */
export type OffState = "stopped" | "removed" | "wanted" | "deleted";

/** An earlier guest of the name, whose disks remained when another guest's record replaced its own. */
export interface DisplacedGuest {
  /** Release 0.5.0 drops `id`, `version`, `isShared` and `wasUsed`. */
  readonly id?: string;
  /** That of its last record. */
  readonly version?: { readonly epoch: number; readonly serial: number };
  readonly isShared?: true;
  /** A later guest has had one of its disks, or its firmware state on shared storage. */
  readonly wasUsed?: true;
  readonly uuid: string;
  readonly host: string;
  /** Empty once they are deleted. */
  readonly disks: readonly string[];
  /** Its backing images and the disks that it has moved from, which its policy may still name. */
  readonly earlierDisks: readonly string[];
  readonly hasStatedDisks: boolean;
  readonly firmware: readonly string[];
  /** Where release 0.5.0 starts the guest without its record. Later releases write `no host`. */
  readonly intactOn: "any host" | "its host" | "no host";
}

/** The last restore of a guest, or the last undoing of one. */
export interface LastRestore {
  readonly job: string;
  /** The disks that the guest got, by target. */
  readonly disks: Readonly<Record<string, string>>;
  /** The host that keeps the state which the guest had before, and the images that it had written to. */
  readonly former?: { readonly host: string; readonly places: readonly string[]; readonly wasUsed?: true };
  /** Set until the copy of another fleet's guest runs. `modifiedMs` has the time of each restored file. */
  readonly spare?: {
    readonly backup: string;
    readonly series: string;
    readonly modifiedMs: Readonly<Record<string, number>>;
  };
}

export interface RecordExtension {
  /** Read it with `idOf`. */
  readonly id?: string;
  /** Policy has removed the guest since its last run, so the next guest of this record may be another one. */
  readonly wasRemoved?: true;
  /** A file of the removed guest was written after its removal, so it may be a successor's. */
  readonly wasRewritten?: true;
  /** The id of a deleted guest. It is not `id`, which release 0.5.0 would pass on to the next guest of the name. */
  readonly deletedId?: string;
  /** The guest was displaced, and no hypervisor has had its definition and firmware state since. */
  readonly isReturning?: true;
  /** The mount point of each image file and former disk, by the image's path or name. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** The backing images of all disks. */
  readonly bases?: readonly RecordedBase[];
  /** The raw and qcow2 files among the disks and backing images, by path or name. Releases up to 0.5.0 record none. */
  readonly sizes?: Readonly<Record<string, RecordedSize>>;
  /** Releases up to 0.3.0 record none, but keep those of an earlier record. */
  readonly shares?: readonly RecordedShare[];
  /** The images that the guest was given since its last run. Releases up to 0.4.0 only keep an earlier list. */
  readonly unopened?: readonly string[];
  /** The disks that policy has taken from the guest since its last run. Releases up to 0.4.0 ignore this list. */
  readonly detached?: readonly string[];
  /** The first and the last disks that the guest has left, other than merged overlays. Release 0.5.0 only keeps the list. */
  readonly formerDisks?: readonly string[];
  /** The backing images that each of those disks had when the guest left it. */
  readonly formerBases?: Readonly<Record<string, readonly string[]>>;
  /** The other images of the guest's disks, by path or name. A run on one ends its entry. */
  readonly diskVersions?: Readonly<Record<string, DiskVersion>>;
  /** The block jobs that can switch a shared disk to another image, other than those of Berth's own jobs. */
  readonly switching?: readonly DiskSwitch[];
  /** A block job is writing to one of the backing images. */
  readonly isCommitting?: true;
  /**
   * Overlays that the guest has left by a commit or a revert, and when each was last written. An entry with `bytes` is
   * a former disk of a deleted guest.
   */
  readonly retired?: readonly { readonly path: string; readonly modifiedMs: number; readonly bytes?: number }[];
  /** The files of recent backups. They look like overlays, and outlast a power cut. */
  readonly backupFiles?: readonly string[];
  /** Absent if it is unknown. */
  readonly history?: GuestHistory;
  /** The author's hypervisor may lack the history, as it must during a migration. */
  readonly isHistoryDetached?: true;
  readonly off?: OffState;
  /** The elements of the definition that no readiness check examines. */
  readonly unchecked?: readonly string[];
  /** Earlier guests of this name, whose definitions other hosts may still have. */
  readonly formerUuids?: readonly string[];
  /** The first and the most recent ones. Releases up to 0.4.0 add none, and keep the list only for the same guest. */
  readonly displaced?: readonly DisplacedGuest[];
  readonly lastRestore?: LastRestore;
  readonly formerNames?: readonly string[];
  /** The record is a copy of the one with this name, and the guest has not run under its new name yet. */
  readonly renamedFrom?: string;
  /** When each file of a removed guest had last been written at its removal, by its path. */
  readonly keptMs?: Readonly<Record<string, number>>;
  /** The last epoch of an earlier guest with this name and UUID, whose disks were deleted or overwritten. */
  readonly deletedEpoch?: number;
}

export type ExtensionChange = { readonly [Key in keyof RecordExtension]?: RecordExtension[Key] | undefined };

/** Maximum length of the lists that would otherwise grow for as long as a guest exists. */
export const rememberedMax = 16;

/** Shortens a list to that length. Its first entry stays, because an unedited promise still describes that one. */
export function firstAndLast<Entry>(list: readonly Entry[]): readonly Entry[] {
  return list.filter((_, index) => index === 0 || index > list.length - rememberedMax);
}

/** Applies `change` to a copy of the record's extension. Drops empty values, so that equal records compare equal. */
export function extended<Base extends { readonly guest: string; readonly extension?: RecordExtension }>(
  record: Base,
  change: ExtensionChange,
): Base {
  const { extension, ...rest } = record;
  const entries = Object.entries({ ...extension, ...change }).filter(
    ([, value]) => value !== undefined && (typeof value !== "object" || Object.keys(value).length > 0),
  );
  return entries.length > 0 ? { ...record, extension: Object.fromEntries(entries) } : (rest as Base);
}
