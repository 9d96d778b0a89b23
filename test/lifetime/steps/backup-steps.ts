/** The commands of `docs/backups.md`. The daily backups are hours away, so that only steps make any. */
import { mkdirSync } from "node:fs";
import { hasPlaceForDisks, isHeld, isPromised, type Situation, type StepKind } from "./step.ts";

const guestOf = ({ model, guest }: Situation) => model.guest(guest);

/** A backup would wait for a guest that is about to start, or that no host has. */
function isSettled(at: Situation): boolean {
  if (!at.model.hasBackups || !isPromised(at)) return false;
  const guest = guestOf(at);
  const isOff = !at.model.shouldRun(guest) && !guest.hasLostHome && !guest.isUnproven;
  return guest.host !== undefined && !at.model.isOutOfReach(guest) && (guest.isRunning ? !guest.mayRestart : isOff);
}

/** The model follows a restore only if the guest has the very disks of its backup. */
function hasBackup(at: Situation): boolean {
  const { backup, terms } = guestOf(at);
  return backup?.size === terms.disks.size && [...terms.disks.values()].every((disk) => backup.has(disk));
}

export const backupSteps: readonly StepKind[] = [
  {
    line: "set-up-backups",
    uses: ["backup setup"],
    weight: 6,
    applies: ({ model }) => !model.hasBackups && !model.fault,
    async procedure({ site, model, terminal }) {
      const [directory, at] = [`${site.equipment.folder}/backups`, `${(new Date().getHours() + 12) % 24}:00`];
      mkdirSync(directory, { recursive: true });
      await site.must(
        terminal,
        `backup setup ${directory} --at ${at} --key-file ${site.equipment.folder}/recovery.key`,
      );
      model.hasBackups = true;
    },
  },
  {
    line: "backup disable",
    weight: 0.2,
    applies: ({ model }) => model.hasBackups && model.isCalm,
    effect({ model }) {
      model.hasBackups = false;
    },
  },
  {
    line: "backup create {guest}",
    weight: 6,
    hasDryRun: true,
    // A change of a held guest's disks waits, so the model does not know which it has.
    applies: (at) => isSettled(at) && !isHeld(at) && !at.model.isHostHeld,
    job: ({ guest }) => ({ kind: "back-up", guest }),
    effect(at) {
      guestOf(at).backup = new Map([...guestOf(at).terms.disks.values()].map((disk) => [disk, disk.writes]));
    },
  },
  {
    line: "backup verify",
    weight: 0.5,
    applies: ({ model }) => model.hasBackups,
    job: () => ({ kind: "verify-backups" }),
  },
  {
    line: "restore {guest} --yes",
    weight: 6,
    hasDryRun: true,
    applies: (at) => at.model.hasBackups && isPromised(at) && hasBackup(at) && hasPlaceForDisks(at),
    isSensible: (at) => !isHeld(at),
    job: ({ guest }) => ({ kind: "restore", guest }),
    effect(at) {
      const guest = guestOf(at);
      for (const disk of guest.terms.disks.values()) {
        at.model.spareDisks.push({ ...disk });
        Object.assign(disk, { writes: guest.backup?.get(disk), files: [], isBorrowed: false });
      }
      guest.snapshots.clear();
      Object.assign(guest, { mayRestart: true, hasLostHome: false, isUnproven: false });
    },
  },
];
