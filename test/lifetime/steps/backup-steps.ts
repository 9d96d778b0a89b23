/** The making and keeping of backups. The daily ones are hours away, so that only steps make any. */
import { existsSync } from "node:fs";
import { describe, newBackups, parentOf } from "../oracle/backups.ts";
import type { Backup } from "../oracle/model.ts";
import { type Context, hasIds, isHeld, isPromised, onShare, type Situation, type StepKind } from "./step.ts";

/** A backup would wait for a guest that is about to start, or that no host has. */
function isSettled(at: Situation): boolean {
  if (!at.model.hasBackups || !isPromised(at)) return false;
  const guest = at.model.guest(at.guest);
  const isOff = !at.model.shouldRun(guest) && !guest.hasLostHome && !guest.isUnproven;
  return guest.host !== undefined && !at.model.isOutOfReach(guest) && (guest.isRunning ? !guest.mayRestart : isOff);
}

function noteBackup({ model, site, report, guest: name }: Context): void {
  const guest = model.guest(name);
  const stored = newBackups(model, site.backups.directory).filter(({ guestName }) => guestName === name);
  if (stored.length === 0) report("lost backup", `a backup of ${name} has succeeded, but is not on the storage`);
  const { terms, firmware, isStopped = false } = guest;
  for (const each of stored) {
    const disks = new Map([...terms.disks].map(([target, disk]) => [target, { ...disk }]));
    model.backups.push({ ...each, guest, terms, disks, firmware, isStopped });
  }
}

function setUpLine({ site }: Context): string {
  const { directory, keyFile } = site.backups;
  return `backup setup ${directory} --at ${(new Date().getHours() + 12) % 24}:00 --keep-days 1 --key-file ${keyFile}`;
}

const createBackup: StepKind = {
  line: "backup create {guest}",
  topic: "basic",
  handlesData: true,
  weight: 12,
  hasDryRun: true,
  // A change of a held guest's disks waits, so the model does not know which it has.
  applies: (at) => isSettled(at) && !isHeld(at) && !at.model.isHostHeld,
  job: ({ guest }) => ({ kind: "back-up", guest }),
  effect: noteBackup,
};

/** The oracle reports the loss of any other backup, and that of a base. */
function deleteBackup(which: string, index: number): StepKind {
  const own = ({ model, guest }: Situation) => model.backups.filter((each) => each.guest === model.guests.get(guest));
  const nameOf = (at: Situation) => own(at).at(index)?.name ?? "";
  return {
    line: `backup delete {guest} --yes (its ${which} backup)`,
    topic: "earlier backups",
    isOffered: hasIds,
    handlesData: true,
    weight: 1.5,
    hasDryRun: true,
    // The retention may delete an aged backup at any moment.
    applies: (at) =>
      at.model.hasBackups &&
      at.model.isCalm &&
      isPromised(at) &&
      nameOf(at) !== "" &&
      !own(at).some(({ isAged }) => isAged),
    mustRefuse: (at) => own(at).some((each) => parentOf(each) === nameOf(at)),
    more: nameOf,
    job: (at) => ({ kind: "delete-backups", guest: at.guest, backups: [nameOf(at)] }),
    effect(at) {
      const backup = own(at).at(index) as Backup;
      at.model.backups = at.model.backups.filter((each) => each !== backup);
      at.expect(`${describe(backup)} is gone`, () => !existsSync(backup.folder));
    },
  };
}

export const backupSteps: readonly StepKind[] = [
  {
    line: "set-up-backups",
    uses: ["backup setup"],
    topic: "basic",
    weight: 30,
    applies: ({ model }) => !model.hasBackups && !model.fault && model.withoutBackups === undefined,
    async procedure(at) {
      await at.site.must(at.terminal, setUpLine(at));
      at.model.hasBackups = true;
    },
  },
  {
    line: "backup disable",
    topic: "backup disable",
    weight: 0.5,
    applies: ({ model }) => model.hasBackups && model.isCalm,
    effect({ model }) {
      model.hasBackups = false;
    },
  },
  createBackup,
  {
    ...createBackup,
    line: "backup create {guest} --full",
    topic: "earlier backups",
    isOffered: hasIds,
    weight: 3,
    job: ({ guest }) => ({ kind: "back-up", guest, full: true }),
    effect(at) {
      noteBackup(at);
      const made = at.model.backups.at(-1);
      if (made && parentOf(made)) at.report("wrong backup", `${describe(made)} is not a full one`);
    },
  },
  deleteBackup("first", 0),
  deleteBackup("last", -1),
  {
    line: "backup verify",
    weight: 0.5,
    applies: ({ model }) => model.hasBackups,
    job: () => ({ kind: "verify-backups" }),
  },
  {
    line: "pass-days",
    uses: ["backup verify"],
    handlesData: true,
    weight: 3,
    applies: ({ model }) => model.hasBackups && model.isCalm && model.backups.some(({ isAged }) => !isAged),
    async procedure({ site, model, terminal }) {
      for (const backup of model.backups) site.backups.age(Object.assign(backup, { isAged: true }), 40);
      // The hosts read the directory again after a verification.
      return site.berth(terminal, "backup verify");
    },
  },
  {
    line: "unmount-backups {host}",
    weight: 4,
    isOffered: onShare,
    applies: ({ model, host }) =>
      model.hasBackups && !model.withoutBackups && model.availableHypervisors.includes(host),
    async procedure({ site, model, host }) {
      await site.backups.unmount(site.host(host));
      model.withoutBackups = host;
    },
  },
  {
    line: "repeat-set-up",
    uses: ["backup setup"],
    topic: "unmount-backups",
    weight: 10,
    isOffered: onShare,
    applies: ({ model }) => model.withoutBackups !== undefined && !model.fault,
    mayRefuse: /./,
    async procedure(at) {
      const exit = await at.site.berth(at.terminal, setUpLine(at));
      if (exit.code === 0) at.report("missing refusal", "the set-up has accepted that a host lacks the storage");
      return exit;
    },
  },
  {
    line: "mount-backups {host}",
    weight: 8,
    isRecovery: true,
    applies: ({ model, host }) => model.withoutBackups === host && model.fault?.host !== host,
    async procedure({ site, model, host }) {
      await site.backups.mount(site.host(host));
      model.withoutBackups = undefined;
    },
  },
];
