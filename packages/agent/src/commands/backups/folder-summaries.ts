/**
 * What the scheduler knows of the backup directory: a few facts for each UUID's folder. A folder is read again only
 * when it has changed, and its manifests are dropped at once, so that a year of backups costs no memory.
 */
import { type Backup, type Catalog, GuestBackups } from "@berth/records/backups/catalog";
import { type BackupDates, datesOf } from "@berth/records/backups/retention";
import { verificationMs } from "@berth/records/backups/schedule";
import type { BackupStore } from "./backup-store.ts";

export interface GuestSummary {
  /** The time of the last good backup, and what that lacks. */
  readonly lastMs?: number;
  readonly leftOut?: string;
  readonly damage?: string;
  /** A good backup is newer than the damaged one. */
  readonly isReplaced?: true;
}

export interface FolderSummary {
  /** Undefined if the folder is to be read again at the next refresh. */
  readonly stamp: string | undefined;
  readonly guests: ReadonlyMap<string | null | undefined, GuestSummary>;
  /** For a guest without a readable backup. */
  readonly otherwise: GuestSummary;
  /** The guest's name in the newest backup. */
  readonly name: string | undefined;
  readonly verificationMs: number;
  readonly dates: BackupDates;
}

export class FolderSummaries {
  readonly #store: Pick<BackupStore, "directory" | "catalog">;
  readonly #folders = new Map<string, FolderSummary>();

  constructor(store: Pick<BackupStore, "directory" | "catalog">) {
    this.#store = store;
  }

  get all(): ReadonlyMap<string, FolderSummary> {
    return this.#folders;
  }

  /** The days and months of all backups that have been read. */
  get dates(): BackupDates {
    const all = [...this.#folders.values()].map(({ dates }) => dates);
    return {
      days: [...new Set(all.flatMap(({ days }) => days))],
      months: [...new Set(all.flatMap(({ months }) => months))],
    };
  }

  /**
   * Reads the folders that have changed, and forgets the others that are not wanted.
   * @param wanted undefined for all
   * @returns the UUIDs that were read
   */
  async refresh(wanted: ReadonlySet<string> | undefined): Promise<readonly string[]> {
    const stamps = await this.#store.directory().stamps();
    for (const uuid of this.#folders.keys())
      if (!stamps.has(uuid) || wanted?.has(uuid) === false) this.#folders.delete(uuid);
    const changed = [...stamps].filter(
      ([uuid, stamp]) => wanted?.has(uuid) !== false && this.#folders.get(uuid)?.stamp !== stamp,
    );
    for (const [uuid, stamp] of changed) await this.read(uuid, stamp);
    return changed.map(([uuid]) => uuid);
  }

  async read(uuid: string, stamp?: string): Promise<Catalog> {
    const catalog = await this.#store.catalog(uuid);
    this.#folders.set(uuid, summaryOf(catalog, stamp));
    return catalog;
  }
}

function summaryOf(catalog: Catalog, stamp: string | undefined): FolderSummary {
  const [backups, nowMs] = [new GuestBackups(catalog.backups), Date.now()];
  const of = (own: readonly Backup[]) => guestSummary(backups, own, catalog.unreadable[0]?.name);
  // An inferred owner depends on the records too, and a file that could not be read may be readable next time.
  const isFinal = catalog.unreadable.length === 0 && !catalog.backups.some(({ isOwnerInferred }) => isOwnerInferred);
  return {
    stamp: isFinal ? stamp : undefined,
    guests: new Map(backups.byOwner().map((own) => [own[0]?.owner, of(own)])),
    otherwise: of([]),
    name: backups.all[0]?.guest,
    verificationMs: backups.all.reduce(
      (ms, each) => Math.min(ms, verificationMs(each, nowMs)),
      Number.POSITIVE_INFINITY,
    ),
    dates: datesOf(catalog.backups, nowMs),
  };
}

function guestSummary(backups: GuestBackups, own: readonly Backup[], unreadable: string | undefined): GuestSummary {
  const last = backups.lastGood(own);
  const problemOf = (backup: Backup) =>
    backups.problemOf(backup) ?? (backup.isSuspect ? "it may lack writes that QEMU had not recorded" : undefined);
  const damaged = own.find((backup) => problemOf(backup) !== undefined);
  const damage =
    (damaged && `${damaged.name}: ${problemOf(damaged)}`) ??
    (unreadable && `${unreadable}: its manifest cannot be read`);
  const isReplaced = damaged ? (last?.serial ?? 0) > damaged.serial : (last?.name ?? "") > (unreadable ?? "");
  return {
    ...(last && { lastMs: last.createdMs }),
    ...(damage && { damage: shortened(damage), ...(isReplaced && { isReplaced }) }),
    ...(last?.leftOut[0] && { leftOut: shortened(last.leftOut.join(" ")) }),
  };
}

export const shortened = (text: string) => text.slice(0, 400);
