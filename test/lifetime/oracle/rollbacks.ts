/** What the return to an earlier policy does, whether by a rollback or by a push of old files. */
import { templateWrite } from "./disks.ts";
import type { Guest, Model, Policy, Terms } from "./model.ts";

const disksOf = (terms: Iterable<Terms>) => new Set([...terms].flatMap(({ disks }) => [...disks.values()]));

/** The model follows a guest without a promise only while that runs. */
export function canReturnTo({ promises, names }: Policy, model: Model): boolean {
  const dropped = [...model.guests.values()].filter((guest) => !promises.has(guest));
  return (
    model.busy.size + model.halfDeleted.size === 0 &&
    [...promises].every(([guest, terms]) => canReturn(model, guest, names.get(guest) ?? "", terms)) &&
    dropped.every((guest) => guest.isRunning && !guest.mayRestart && model.isCalm && !model.held.has(guest.name))
  );
}

function canReturn(model: Model, guest: Guest, name: string, terms: Terms): boolean {
  const holder = model.guests.get(name) ?? model.deleted.get(name);
  if (holder === guest) return hasItsDisks(model, guest, terms);
  if (model.isPreviousRelease || model.guests.has(name) || !model.isCalm || model.held.size > 0) return false;
  // A guest that runs would keep its later name until it is stopped.
  if (model.isPresent(guest)) return !guest.isRunning && !guest.hasLostHome && hasItsDisks(model, guest, terms);
  if (model.kept.has(guest)) return guest.id !== undefined && !guest.isForgotten && hasItsDisks(model, guest, terms);
  return terms.buildsDisk === true && terms.disks.size === 1 && guest.name === name && hasLostBuiltDisk(model, guest);
}

/** A built disk that the guest has left may still exist, and a new guest rightly stays off rather than start on it. */
function hasLostBuiltDisk(model: Model, { terms }: Guest): boolean {
  const { files = [], copiedFrom } = terms.disks.get("vda") ?? {};
  return terms.buildsDisk === true && !copiedFrom && files.length > 0 && !files.some((file) => model.images.has(file));
}

/** A rollback brings no deleted disk back, and takes none from another guest. */
function hasItsDisks(model: Model, guest: Guest, { disks }: Terms): boolean {
  const others = [...model.guests.values(), ...model.kept].filter((each) => each !== guest);
  const taken = disksOf(others.map(({ terms }) => terms));
  return [...disks.values()].every((disk) => !taken.has(disk) && disk.files.every((file) => model.images.has(file)));
}

export function returnTo({ promises, names }: Policy, model: Model): void {
  const attached = () => disksOf([...model.guests.values()].map(({ terms }) => terms));
  const known = new Set(model.spareDisks.splice(0)).union(attached());
  for (const guest of model.guests.values()) guest.isUnpromised = !promises.has(guest);
  for (const [guest, terms] of promises) {
    const name = names.get(guest) ?? "";
    if (model.isPresent(guest) || model.kept.has(guest)) model.reinstate(Object.assign(guest, { terms }), name);
    else buildAnew(model, name, terms);
  }
  model.spareDisks.push(...known.difference(attached()));
}

/** The promise of a guest that was deleted with its disk is for a new guest, in this policy and in the others. */
function buildAnew(model: Model, name: string, terms: Terms): void {
  const disks = new Map([["vda", { writes: new Set([templateWrite]), files: [] }]]);
  model.add(name, { ...terms, disks }).isBuilt = true;
  model.policies.length = 0;
}
