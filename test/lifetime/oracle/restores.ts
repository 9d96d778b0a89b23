/** Which backup a restore must use, and what the guest has afterward. */
import type { Backup, Disk, Guest, Model } from "./model.ts";

/**
 * Returns the backups from which `berth restore NAME` may choose, with the newest last. A guest is never replaced by
 * another one, and a renamed guest cannot return beside itself, but either may be restored as a copy.
 */
export function restorable(model: Model, name: string, isCopy: boolean): Backup[] {
  const present = model.guests.get(name);
  const own = model.backups.filter(({ guest }) => guest === present);
  if (present !== undefined && (own.length > 0 || !isCopy)) return own;
  const named = model.backups.filter(({ guest }) => guest.names.has(name));
  const last = named.findLast(({ guest }) => !model.isPresent(guest)) ?? (isCopy ? named.at(-1) : undefined);
  return named.filter(({ guest }) => guest === last?.guest);
}

/** A name of a guest that no backup states is known only from its record, which a former guest may no longer have. */
export function areNamesKnown(model: Model, name: string): boolean {
  const isStated = (guest: Guest) => model.backups.some((each) => each.guest === guest && each.guestName === name);
  return model.backups.every(
    ({ guest }) => !guest.names.has(name) || isStated(guest) || (guest.name === name && !guest.isForgotten),
  );
}

/** The model follows a restore in place only if each disk of the backup is still at its target. */
export function fitsInPlace({ guest, terms }: Backup): boolean {
  return [...terms.disks].every(([target, disk]) => guest.terms.disks.get(target) === disk);
}

/** @param host the host that has run the job */
export function applyRestore(model: Model, backup: Backup, name: string, isCopy: boolean, host: string): Guest {
  const guest = model.guests.get(name) ?? (isCopy ? addCopy(model, backup, name) : bringBack(model, backup, name));
  for (const [target, { writes }] of backup.disks) {
    const disk = guest.terms.disks.get(target);
    if (disk === undefined) throw new Error(`${name} was restored from a backup whose disk ${target} it lacks`);
    model.spareDisks.push({ ...disk });
    Object.assign(disk, { writes, files: [], isBorrowed: false, copiedFrom: undefined });
  }
  guest.snapshots.clear();
  model.change(name, { buildsDisk: false });
  guest.host ??= host;
  model.restores++;
  return Object.assign(guest, { firmware: backup.firmware, mayRestart: true, hasLostHome: false, isUnproven: false });
}

const emptyDisk = (): Disk => ({ writes: new Set(), files: [] });

function addCopy(model: Model, { terms }: Backup, name: string): Guest {
  return model.add(name, { ...terms, disks: new Map([...terms.disks.keys()].map((target) => [target, emptyDisk()])) });
}

function bringBack(model: Model, backup: Backup, name: string): Guest {
  const { guest, terms } = backup;
  if (model.isPresent(guest)) return addCopy(model, backup, name);
  const isOwn = ([target, disk]: [string, Disk]) => guest.terms.disks.get(target) === disk && !disk.isBorrowed;
  // An earlier policy names disks that the guest had given away, and the model cannot say what it would do with them.
  if (![...terms.disks].every(isOwn)) model.policies.length = 0;
  const disks = new Map([...terms.disks].map((entry) => [entry[0], isOwn(entry) ? entry[1] : emptyDisk()]));
  model.enter(guest, name);
  delete guest.host;
  delete guest.snapshotHost;
  return Object.assign(guest, { terms: { ...terms, disks }, isBuilt: false, isPinned: false, isUnpromised: false });
}
