/** Which backup a restore must use, and what the guest has afterward. */
import type { Backup, Disk, FormerState, Guest, Model } from "./model.ts";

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
  const isInPlace = model.guests.has(name);
  const guest = model.guests.get(name) ?? (isCopy ? addCopy(model, backup, name) : bringBack(model, backup, name));
  const disks = new Map([...backup.disks].map(([target, { writes }]) => [target, { writes, files: [] }]));
  const former = switchState(model, guest, disks, { snapshots: new Map(), firmware: backup.firmware });
  guest.host ??= host;
  model.restores++;
  return Object.assign(guest, { beforeRestore: isInPlace ? former : undefined, hasLostHome: false, isUnproven: false });
}

/** The model follows an undoing only while the promise and the former disks are as the restore has left them. */
export function isUndoable(model: Model, { beforeRestore: former, terms }: Guest): boolean {
  if (former?.terms !== terms || [...terms.disks.values()].some(({ copiedFrom }) => copiedFrom)) return false;
  return [...former.disks.values()].every(({ spare, writes }) => {
    const isUntouched = model.spareDisks.includes(spare) && spare.writes === writes && !spare.isBorrowed;
    return isUntouched && spare.files.length > 0 && spare.files.every((file) => model.images.has(file));
  });
}

export function applyUndo(model: Model, guest: Guest): void {
  const former = guest.beforeRestore;
  if (former === undefined) throw new Error(`a restore of ${guest.name} was undone, although it has had none`);
  const disks = new Map([...former.disks].map(([target, { spare }]) => [target, spare]));
  for (const spare of disks.values()) model.spareDisks.splice(model.spareDisks.indexOf(spare), 1);
  guest.beforeRestore = switchState(model, guest, disks, former);
}

/** Gives the guest other disks, snapshots and firmware state, and returns those that it had. */
function switchState(
  model: Model,
  guest: Guest,
  given: ReadonlyMap<string, Disk>,
  { snapshots, firmware }: Pick<Guest, "snapshots" | "firmware">,
): FormerState {
  const former = { snapshots: new Map(guest.snapshots), firmware: guest.firmware };
  const disks = [...given].map(([target, { writes, files }]) => {
    const disk = guest.terms.disks.get(target);
    if (disk === undefined) throw new Error(`${guest.name} was restored from a backup whose disk ${target} it lacks`);
    const spare = { ...disk };
    model.spareDisks.push(spare);
    Object.assign(disk, { writes, files, isBorrowed: false, copiedFrom: undefined });
    return [target, { spare, writes: spare.writes }] as const;
  });
  guest.snapshots.clear();
  for (const [name, saved] of snapshots) guest.snapshots.set(name, saved);
  model.change(guest.name, { buildsDisk: false });
  Object.assign(guest, { firmware, mayRestart: true });
  return { ...former, terms: guest.terms, disks: new Map(disks) };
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
