/** Decides which backup a restore uses, and what `berth restore --all` may replace. */
import { Refusal } from "../refusal.ts";
import { isComplete, type StateRecord } from "../state-record.ts";
import { type Backup, type Catalog, GuestBackups, type GuestIdentity } from "./catalog.ts";

export interface BackupChoice {
  readonly guest: string;
  /** The fleet's present guest of that name, if it is known. */
  readonly identity?: GuestIdentity | undefined;
  /** The last backup up to this time counts. */
  readonly atMs?: number | undefined;
  /** The name of one backup. */
  readonly name?: string | undefined;
}

/** Returns the backups of a name, and those that its present guest has under a former one. Newest first. */
export function backupsNamed(catalog: Catalog, { guest, identity }: BackupChoice): readonly Backup[] {
  const own = (identity && GuestBackups.byUuid(catalog).get(identity.uuid)?.of(identity)) ?? [];
  const all = new Set([...own, ...catalog.backups.filter((backup) => backup.guest === guest)]);
  return [...all].sort((a, b) => (a.uuid === b.uuid ? b.serial - a.serial : b.createdMs - a.createdMs));
}

/** Never falls back to an older backup than the one asked for, because that would lose more data. @throws Refusal */
export function chooseBackup(catalog: Catalog, choice: BackupChoice) {
  const { guest, identity, atMs = Number.POSITIVE_INFINITY, name } = choice;
  const byUuid = GuestBackups.byUuid(catalog);
  const own = (identity && byUuid.get(identity.uuid)?.of(identity)) ?? [];
  const matching = backupsNamed(catalog, choice).filter(
    (each) => each.createdMs <= atMs && each.name === (name ?? each.name),
  );
  const backup = matching.find((each) => own.includes(each)) ?? matching[0];
  if (backup === undefined)
    throw new Refusal(`${guest} has no ${(name ?? choice.atMs) === undefined ? "" : "such "}backup`);
  const backups = byUuid.get(backup.uuid) as GuestBackups;
  const later = catalog.unreadable.find((each) => each.uuid === backup.uuid && each.name > backup.name);
  if (later !== undefined && (name ?? choice.atMs) === undefined)
    throw new Refusal(`the manifest of ${later.name} cannot be read; choose an earlier backup with --at`);
  const problem = backups.problemOf(backup);
  if (problem !== undefined)
    throw new Refusal(`the backup ${backup.name} is damaged: ${problem}; choose another one with --at`);
  return { backup, chain: backups.chainOf(backup), isOwn: own.includes(backup) };
}

export type DiskSurvival =
  | { readonly place: string; readonly is: "present" | "missing" }
  | { readonly place: string; readonly is: "unknown"; readonly why: string };

export interface LossFacts {
  /** The disks that the guest last wrote to. */
  readonly disks: readonly DiskSurvival[];
  /** Why a later state of the guest may exist than its record and its backup describe. */
  readonly newerState: string | undefined;
  readonly record: StateRecord | undefined;
}

/** `record`: the disks have survived, but nothing else says how the guest is defined. */
export type Loss = { readonly restores: "nothing" | "record" | "everything" } | { readonly waitsFor: string };

/** A surviving disk is newer than its backup, so only a guest whose disks are all proven lost gets new ones. */
export function lossOf({ disks, newerState, record }: LossFacts): Loss {
  const unknown = disks.find((disk) => disk.is === "unknown");
  const [present, missing] = [disks.find(({ is }) => is === "present"), disks.find(({ is }) => is === "missing")];
  if (unknown !== undefined) return { waitsFor: `${unknown.place} may have survived: ${unknown.why}` };
  if (missing === undefined && record !== undefined && isComplete(record)) return { restores: "nothing" };
  if (newerState !== undefined) return { waitsFor: newerState };
  if (missing === undefined) return { restores: "record" };
  return present === undefined
    ? { restores: "everything" }
    : { waitsFor: `${missing.place} is lost, but ${present.place} has survived and is newer than the backup` };
}

/** Whether the record's firmware state is at least as new as that of the backup. */
export function hasNewerFirmware(record: StateRecord | undefined, { record: saved }: Backup): record is StateRecord {
  if (record === undefined || !isComplete(record)) return false;
  return saved === undefined || (record.epoch - saved.epoch || record.serial - saved.serial) >= 0;
}
