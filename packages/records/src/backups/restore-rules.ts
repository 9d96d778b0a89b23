/** Decides which backup a restore uses, and what `berth restore --all` may replace. */
import type { FirmwareTraits } from "@berth/domain-xml";
import { answersTo } from "../identity/promise-meaning.ts";
import { Refusal } from "../refusal.ts";
import { isComplete, type StateRecord } from "../state-record.ts";
import { type Backup, type Catalog, GuestBackups, type GuestIdentity } from "./catalog.ts";

export interface BackupChoice {
  readonly guest: string;
  /** The fleet's present guest of that name, if it is known. */
  readonly identity?: GuestIdentity | undefined;
  /** The ids of the guests that have had the name, and of those that policy promises under any name. */
  readonly earlierIds?: readonly string[];
  readonly presentIds?: ReadonlySet<string | undefined>;
  /** The id of one guest of that name, or a part of it. */
  readonly id?: string | undefined;
  /** The last backup up to this time counts. */
  readonly atMs?: number | undefined;
  readonly acceptsSuspect?: boolean | undefined;
  /** The name of one backup. */
  readonly name?: string | undefined;
}

/** Returns all backups of the guests that have or have had a name. Newest first. */
export function backupsNamed({ backups }: Catalog, choice: BackupChoice): readonly Backup[] {
  const { guest, identity, earlierIds = [] } = choice;
  const named = backups.filter((each) => each.guest === guest);
  const owners = new Set([identity?.id, ...earlierIds, ...named.map(({ owner }) => owner)].filter(Boolean));
  // After a rebuild, a guest may have lost its record and know only its tag.
  const isTagged = ({ owner }: Backup) => owner && identity !== undefined && answersTo(owner, identity.id);
  return backups
    .filter((each) => each.guest === guest || owners.has(each.owner) || isTagged(each))
    .sort((a, b) => (a.uuid === b.uuid ? b.serial - a.serial : b.createdMs - a.createdMs));
}

/** Returns the one id of which `part` is a part. @throws Refusal */
export function chooseId(ids: readonly (string | null | undefined)[], part: string, guest: string): string {
  const matching = [...new Set(ids)].filter((id): id is string => id?.includes(part) === true);
  if (matching.includes(part) || matching.length === 1) return matching.includes(part) ? part : (matching[0] as string);
  throw new Refusal(`${matching.length === 0 ? "no guest" : "more than one guest"} named ${guest} has the id ${part}`);
}

/** Never falls back to an older backup than the one asked for, because that would lose more data. @throws Refusal */
export function chooseBackup(catalog: Catalog, choice: BackupChoice) {
  const { guest, identity, presentIds, atMs = Number.POSITIVE_INFINITY, name } = choice;
  const byUuid = GuestBackups.byUuid(catalog);
  const named = backupsNamed(catalog, choice);
  const owners = named.map(({ owner }) => owner);
  const isOwn = ({ owner }: Backup) => identity !== undefined && owner === identity.id;
  // `--at` must not reach back to an earlier guest of the name.
  const last = named.find(isOwn) ?? named.find(({ owner }) => owner && !presentIds?.has(owner)) ?? named[0];
  const owner = choice.id === undefined ? last?.owner : chooseId(owners, choice.id, guest);
  const isChosen = (each: Backup) =>
    (name ?? each.name) === each.name && (each.owner === owner || (name !== undefined && choice.id === undefined));
  const backup = named.find((each) => each.createdMs <= atMs && isChosen(each));
  const doubtful = named.find((each) => each.owner === null && each.createdMs <= atMs);
  const isDoubtfulNewer = doubtful && (backup === undefined || named.indexOf(doubtful) <= named.indexOf(backup));
  if (name === undefined && choice.id === undefined && isDoubtfulNewer)
    throw new Refusal(
      `the backup ${doubtful.name} may be of another guest that has had the name ${guest}; choose a backup with --backup`,
    );
  if (backup === undefined)
    throw new Refusal(`${guest} has no ${(name ?? choice.atMs) === undefined ? "" : "such "}backup`);
  const backups = byUuid.get(backup.uuid) as GuestBackups;
  const later = catalog.unreadable.find(
    (each) => each.uuid === backup.uuid && each.name > backup.name && each.createdMs <= atMs,
  );
  if (later !== undefined && name === undefined)
    throw new Refusal(`the manifest of ${later.name} cannot be read; choose an earlier backup with --at`);
  if (backup.isSuspect && !choice.acceptsSuspect)
    throw new Refusal(
      `the backup ${backup.name} may lack writes that QEMU had not recorded; choose another one, or add --force`,
    );
  const missing = backups.missingBaseOf(backup);
  if (missing !== undefined)
    throw new Refusal(`the backup ${backup.name} is damaged: ${missing}; choose another one with --at`);
  // A restore verifies the chain itself, and the cause of an earlier verdict may be gone.
  return { backup, isOwn: isOwn(backup), earlierDamage: backups.problemOf(backup) };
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
  /** The host that has a process of the guest, or may have one. */
  readonly processOn: string | undefined;
  /** The disks that the backup lacks. */
  readonly unsaved: readonly string[];
}

/** `record`: the disks have survived, but nothing else says how the guest is defined. */
export type Loss = { readonly restores: "nothing" | "record" | "everything" } | { readonly waitsFor: string };

/** A surviving disk is newer than its backup, so only a guest whose disks are all proven lost gets new ones. */
export function lossOf({ disks, newerState, record, processOn, unsaved }: LossFacts): Loss {
  const unknown = disks.find((disk) => disk.is === "unknown");
  const [present, missing] = [disks.find(({ is }) => is === "present"), disks.find(({ is }) => is === "missing")];
  if (unknown !== undefined) return { waitsFor: `${unknown.place} may have survived: ${unknown.why}` };
  if (missing === undefined && record !== undefined && isComplete(record)) return { restores: "nothing" };
  // A process keeps a removed file open, and has all its data.
  if (processOn !== undefined && missing === undefined) return { restores: "nothing" };
  if (processOn !== undefined)
    return {
      waitsFor: `its process on ${processOn} may still have ${missing?.place} open; save that disk with \`virsh blockcopy\` before the guest stops`,
    };
  if (newerState !== undefined) return { waitsFor: newerState };
  if (missing === undefined) return { restores: "record" };
  if (present !== undefined)
    return { waitsFor: `${missing.place} is lost, but ${present.place} has survived and is newer than the backup` };
  return unsaved[0] === undefined
    ? { restores: "everything" }
    : { waitsFor: `${unsaved[0]} is lost, and the backup lacks it` };
}

/** Whether the record's firmware state is at least as new as that of the backup. */
export function hasNewerFirmware(record: StateRecord | undefined, { record: saved }: Backup): record is StateRecord {
  if (record === undefined || !isComplete(record)) return false;
  return saved === undefined || (record.epoch - saved.epoch || record.serial - saved.serial) >= 0;
}

export interface FirmwareFacts {
  readonly saved: FirmwareTraits;
  readonly present: FirmwareTraits;
  readonly hasTpmState: boolean;
  /** The sizes of the variable stores: in the backup, in the present template, and the guest's present one. */
  readonly savedBytes: number | undefined;
  readonly templateBytes: number | undefined;
  readonly presentBytes: number | undefined;
}

/** Says why a guest's present firmware cannot use the state in its backup. */
export function firmwareMisfit(facts: FirmwareFacts): string | undefined {
  return (facts.hasTpmState ? tpmMisfit(facts) : undefined) ?? (facts.savedBytes ? variablesMisfit(facts) : undefined);
}

function tpmMisfit({ saved: { tpm: then }, present: { tpm: now } }: FirmwareFacts): string | undefined {
  if (now === undefined) return "it has the state of a TPM, and the guest has none";
  if (then?.version !== now.version) return `its TPM has version ${then?.version}, and the guest's has ${now.version}`;
  const isStoredAlike = then.isFile === now.isFile && then.secret === now.secret;
  return isStoredAlike ? undefined : "its TPM state has another encryption or another kind of source";
}

/** A firmware with a store of another size boots, but never writes to it. */
function variablesMisfit({
  saved,
  present,
  savedBytes,
  templateBytes,
  presentBytes,
}: FirmwareFacts): string | undefined {
  const [then, now] = [saved.nvram, present.nvram];
  if (now === undefined) return "it has UEFI variables, and the guest has no UEFI firmware";
  if (then?.format !== now.format) return `its UEFI variables are ${then?.format}, and the guest's are ${now.format}`;
  const hasSameLoader = then.loader === now.loader;
  if (hasSameLoader && now.loader !== undefined) return undefined;
  // The present store may date from the earlier loader, so it counts only where libvirt chooses the firmware.
  const bytes = templateBytes ?? (hasSameLoader ? (presentBytes ?? savedBytes) : undefined);
  if (bytes === undefined) return `its UEFI variables are for ${then.loader ?? "another firmware"}`;
  return bytes === savedBytes
    ? undefined
    : `its UEFI variables take ${savedBytes} bytes, and the guest's firmware needs ${bytes}`;
}

/**
 * Returns the target that each disk of a backup has in the guest now, because a disk may have moved to another bus.
 * @param present each disk's image, the images below it, and those that it has left
 * @throws Refusal if two saved disks would get one target
 */
export function presentTargets(
  { disks }: Pick<Backup, "disks">,
  present: ReadonlyMap<string, readonly string[]>,
): readonly string[] {
  const targets = disks.map(({ target, place }) => {
    const holders = [...present].filter(([, places]) => places.includes(place)).map(([name]) => name);
    const isVacated = disks.some((other) => present.get(target)?.includes(other.place) ?? true);
    return holders.includes(target) || !isVacated ? target : (holders[0] ?? target);
  });
  const twice = targets.find((target, index) => targets.indexOf(target) < index);
  if (twice !== undefined)
    throw new Refusal(`its disk ${twice} is another one than in the backup; restore a copy with --as NAME`);
  return targets;
}
