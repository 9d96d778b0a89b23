/** `berth backup test` and every form of `berth restore`, also after the loss of images or of the backup storage. */
import { readFileSync, renameSync, rmSync } from "node:fs";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { until } from "../../support/until.ts";
import { describe } from "../oracle/backups.ts";
import { type Backup, filesOf } from "../oracle/model.ts";
import { applyRestore, applyUndo, areNamesKnown, fitsInPlace, isUndoable, restorable } from "../oracle/restores.ts";
import { allArePromised } from "./maintenance-steps.ts";
import {
  type Context,
  hasIds,
  hasPlaceForDisks,
  isFile,
  isFree,
  isHeld,
  isPromised,
  runs,
  type Situation,
  type StepKind,
} from "./step.ts";

interface Form {
  readonly isCopy?: true;
  /** Chooses the backup before the last one, by this option. */
  readonly earlierBy?: "backup" | "at";
  readonly intoPool?: true;
  /** Chooses the oldest former guest of the name. */
  readonly byId?: true;
}

function expectedBackup({ model, guest }: Situation, { isCopy, earlierBy, byId }: Form): Backup | undefined {
  if (byId) {
    const former = model.formerGuests().find(({ name, id }) => name === guest && id !== undefined);
    return model.backups.findLast((backup) => backup.guest === former);
  }
  return restorable(model, guest, isCopy === true).at(earlierBy ? -2 : -1);
}

function plannedBackup({ model, plan }: Context): Backup | undefined {
  return model.backups.find(({ name }) => plan.includes(`The backup ${name} of`));
}

function checkChoice(at: Context, form: Form): void {
  const [expected, planned] = [expectedBackup(at, form), plannedBackup(at)];
  if (planned === expected) return;
  const text = (backup: Backup | undefined) => (backup ? describe(backup) : "no backup");
  at.report("wrong backup", `the restore of ${at.guest} uses ${text(planned)}, and should use ${text(expected)}`);
}

function followRestore(at: Context, isCopy = false): void {
  const { model, plan, terminal } = at;
  const [backup, name] = [plannedBackup(at), isCopy ? at.clone : at.guest];
  if (backup === undefined) throw new Error(`${name} was restored from a backup that the model does not know`);
  const isAdded = !model.guests.has(name);
  const host = model.availableHypervisors.includes(backup.host) ? backup.host : terminal;
  const guest = applyRestore(model, backup, name, isCopy, host);
  // A stop may also date from the deletion, so the plan says whether the guest stays off.
  if (isAdded)
    guest.isStopped = (backup.isStopped && !isCopy && !backup.terms.isDown) || plan.includes("stays off until");
}

function isPredictable(at: Situation, form: Form): boolean {
  const { model } = at;
  const [backup, name] = [expectedBackup(at, form), form.isCopy ? at.clone : at.guest];
  if (!model.hasBackups || !hasPlaceForDisks(at) || ((form.earlierBy || form.byId) && !backup)) return false;
  if (!areNamesKnown(model, at.guest) || (form.byId && !isFree(model, name))) return false;
  if (model.guests.get(at.guest)?.isUnpromised || model.halfDeleted.has(at.guest)) return false;
  if (backup && (model.busy.has(backup.guest.name) || (backup.guest.isUnpromised && model.isPresent(backup.guest))))
    return false;
  return isPromised(at) && !form.isCopy ? !backup || fitsInPlace(backup) : isFree(model, name);
}

const timeOf = (backup: Backup | undefined) => new Date(backup?.createdMs ?? 0).toISOString();

function topicOf({ byId, earlierBy, isCopy, intoPool }: Form): string {
  if (byId) return "former guests";
  if (earlierBy) return "earlier backups";
  return isCopy ? "restore --as" : intoPool ? "set --pool" : "basic";
}

function restore(options: string, weight: number, form: Form = {}): StepKind {
  const { isCopy, earlierBy, intoPool, byId } = form;
  const choice = (at: Situation) => {
    const backup = expectedBackup(at, form);
    if (byId) return { id: backup?.guest.id };
    return earlierBy && { [earlierBy]: earlierBy === "at" ? timeOf(backup) : backup?.name };
  };
  return {
    line: `restore {guest} --yes${options}`,
    topic: topicOf(form),
    ...(byId && { isOffered: hasIds }),
    handlesData: true,
    weight,
    hasDryRun: true,
    applies: (at) => isPredictable(at, form),
    isSensible: (at) => !isHeld(at) && (!intoPool || at.model.pools.has(at.pool)),
    mustRefuse: (at) => expectedBackup(at, form) === undefined,
    // The retention may delete an earlier backup at any moment, and a UUID may come from a name that was used again.
    mayRefuse: earlierBy ? /has no such backup|has the UUID of that/ : /has the UUID of that/,
    more: (at) => [...Object.values(choice(at) ?? {}), ...keyOption(at)].join(" "),
    job: (at) => ({
      kind: "restore",
      guest: at.guest,
      ...(isCopy && { as: at.clone }),
      ...(intoPool && { pool: at.pool }),
      ...choice(at),
      ...keyField(at),
    }),
    checkPlan: (at) => checkChoice(at, form),
    effect: (at) => followRestore(at, isCopy),
  };
}

const needsKey = ({ model }: Situation) => model.backups.some(({ firmware }) => firmware !== undefined);
const keyOption = (at: Situation) => (needsKey(at) ? ["--key-file", at.model.recoveryKeyFile] : []);
const keyField = (at: Situation) => needsKey(at) && { key: JSON.parse(readFileSync(at.model.recoveryKeyFile, "utf8")) };

export const restoreLast = restore("", 6);

const canRestoreAll = (at: Situation) =>
  at.model.hasBackups && at.model.isCalm && at.model.held.size === 0 && !at.model.withoutBackups && allArePromised(at);
const areAllProven = ({ model }: Situation) =>
  ![...model.guests.values()].some((guest) => guest.isUnproven || guest.hasLostHome || guest.followsLostRecord);

/** Reports each guest that `restore --all` has given new disks, except for the one that has lost its own. */
function checkRestoredByAll({ plan, report }: Context, lost?: string): void {
  for (const [, name] of plan.matchAll(/is restored to \S*berth-([a-z]+)-/g))
    if (name !== lost) report("needless restore", `restore --all replaces a disk of ${name}, which has not lost it`);
}

/** A guest that runs still has its data, and one without a backup cannot be helped, so these get their images back. */
async function restoreAllWithoutImages(at: Context) {
  const { site, model, terminal, guest, report } = at;
  const [backup, files] = [expectedBackup(at, {}), filesOf(model.guest(guest))];
  const isLost = !runs(at) && backup?.disks.size === model.guest(guest).terms.disks.size;
  const hidden = (file: string) => `${nasPath}/removed-${files.indexOf(file)}`;
  for (const file of files) renameSync(file, hidden(file));
  const { output: plan } = await site.berth(terminal, ["restore --all --yes", ...keyOption(at)].join(" "));
  const isRestored = plan.includes(`berth-${guest}-vda-`) && plan.includes("is restored to");
  checkRestoredByAll({ ...at, plan }, isLost ? guest : undefined);
  // A pool may have a volume that is named after the guest, and that Berth cannot tell from a newer copy.
  if (isLost && !isRestored && !plan.includes(`${guest} is not restored, because the volume`))
    report("refusal", `restore --all has not restored ${guest}: ${plan}`);
  for (const file of files)
    if (isRestored) rmSync(hidden(file));
    else renameSync(hidden(file), file);
  if (runs(at) && !isRestored) model.guest(guest).hasMissedImage = true;
  if (!isRestored) return undefined;
  for (const file of files) model.deletable.add(file);
  checkChoice({ ...at, plan }, {});
  followRestore({ ...at, plan });
  return undefined;
}

/** The restore may fail or wait for the storage, but must not keep its guest off meanwhile. */
async function restoreLosingStorage(at: Context) {
  const { site, model, terminal, guest, moment, report } = at;
  const hosts = model.hypervisors.map((name) => site.host(name));
  const known = new Set((await site.equipment.list()).keys());
  const newFiles = async () => [...(await site.equipment.list()).keys()].filter((file) => !known.has(file));
  const hasCome: Readonly<Record<string, () => boolean | Promise<boolean>>> = {
    copying: async () => (await newFiles()).length > 0,
    copied: async () => (await newFiles()).some((file) => /^berth-[\w-]+\.qcow2$/.test(file.replace(/.*\//, ""))),
    stopped: () => site.runningCopy(guest) === undefined,
  };
  let hasEnded = false;
  const exit = site.berth(terminal, [`restore ${guest} --yes`, ...keyOption(at)].join(" ")).finally(() => {
    hasEnded = true;
  });
  await until(`the restore is ${moment}`, async () => hasEnded || (await hasCome[moment]?.()), site.timeoutMs, 10);
  await Promise.all(hosts.map((host) => site.backups.unmount(host)));
  await until("the restore ends", () => hasEnded, 20_000, 100).catch(() => {
    if (!site.runningCopy(guest)) report("outage", `${guest} is off while its restore waits for the backup storage`);
  });
  await Promise.all(hosts.map((host) => site.backups.mount(host)));
  await until("the restore ends", () => hasEnded, 2 * site.timeoutMs, 100);
  // A restore that is undone may already have shut its guest down.
  model.guest(guest).mayRestart = true;
  return exit;
}

export const restoreSteps: readonly StepKind[] = [
  restoreLast,
  restore(" --pool {pool}", 3, { intoPool: true }),
  restore(" --backup (the one before the last)", 5, { earlierBy: "backup" }),
  restore(" --at (the time of the one before the last)", 5, { earlierBy: "at" }),
  restore(" --as {clone}", 5, { isCopy: true }),
  restore(" --id (the oldest former guest)", 4, { byId: true }),
  restore(" --as {clone} --id (the oldest former guest)", 4, { byId: true, isCopy: true }),
  {
    line: "restore {guest} --undo --yes",
    topic: "earlier backups",
    isOffered: hasIds,
    handlesData: true,
    weight: 8,
    hasDryRun: true,
    applies: (at) => at.model.isCalm && isPromised(at) && isUndoable(at.model, at.model.guest(at.guest)),
    isSensible: (at) => !isHeld(at),
    job: ({ guest }) => ({ kind: "restore", guest, undo: true }),
    effect: ({ model, guest }) => applyUndo(model, model.guest(guest)),
  },
  {
    line: "backup test {guest} --wait 1s",
    topic: "earlier backups",
    isOffered: hasIds,
    weight: 2,
    hasDryRun: true,
    applies: (at) => at.model.hasBackups && at.model.isCalm && isPromised(at) && expectedBackup(at, {}) !== undefined,
    more: (at) => keyOption(at).join(" "),
    job: (at) => ({ kind: "test-backup", guest: at.guest, wait_seconds: 1, ...keyField(at) }),
    checkPlan: (at) => checkChoice(at, {}),
    effect({ site, expect }) {
      expect(
        "the tested backup has ended",
        () => !site.processes().some(({ guest }) => guest.startsWith("berth-test")),
      );
    },
  },
  {
    line: "restore --all --yes",
    topic: "restore --all",
    handlesData: true,
    weight: 3,
    hasDryRun: true,
    applies: (at) => canRestoreAll(at) && areAllProven(at) && at.model.backups.length > 0,
    more: (at) => keyOption(at).join(" "),
    checkPlan: (at) => checkRestoredByAll(at),
  },
  {
    line: "restore-all-without-images {guest}",
    uses: ["restore"],
    topic: "restore --all",
    handlesData: true,
    weight: 5,
    applies(at) {
      if (!canRestoreAll(at) || !areAllProven(at) || !isPromised(at) || !isPredictable(at, {})) return false;
      const guest = at.model.guest(at.guest);
      const isSettled = guest.isRunning ? !guest.mayRestart && !guest.mayMove : !at.model.shouldRun(guest);
      const hasPlainDisks = [...guest.terms.disks.values()].every(({ files }) => files.length === 1);
      return isSettled && guest.host !== undefined && hasPlainDisks && filesOf(guest).every(isFile);
    },
    mustRefuse: (at) => expectedBackup(at, {}) === undefined,
    procedure: restoreAllWithoutImages,
  },
  {
    line: "restore-losing-storage {guest} {moment}",
    uses: ["restore"],
    handlesData: true,
    weight: 4,
    isOffered: ({ layout }) => layout.storage === "share",
    applies: (at) => canRestoreAll(at) && runs(at) && isPredictable(at, {}) && expectedBackup(at, {}) !== undefined,
    mayRefuse: /./,
    procedure: restoreLosingStorage,
    effect(at) {
      checkChoice(at, {});
      followRestore(at);
    },
  },
];
