import { fileCreation } from "../shared/file-recovery.ts";
import type { TaskRows } from "../shared/task-context.ts";
import { planner } from "../shared/task-planners.ts";
import { volumeCreation } from "../volumes/volume-creation.ts";
import { backUp } from "./backup-task.ts";
import { planBackupTest } from "./backup-test.ts";
import { planBackupDeletion } from "./delete-backups.ts";
import { restore } from "./restore-task.ts";
import { deleteCopy } from "./spare-copy.ts";
import { checkFormer } from "./undo-restore.ts";
import { useRestored } from "./use-restored.ts";
import { verifyBackups } from "./verify-backups.ts";

export const backupTasks: TaskRows<
  | "back-up"
  | "verify-backups"
  | "delete-backups"
  | "test-backup"
  | "restore"
  | "check-former"
  | "use-restored"
  | "delete-copy"
> = {
  "back-up": {
    plan: planner((subject, task) => backUp({ ...subject, guest: task.of }, task)),
    text: (_guest, { of }) => `back up ${of}`,
  },
  "verify-backups": {
    plan: planner(({ deps }, task) => verifyBackups(deps, task)),
    text: (_guest, { of }) => `verify the backups of ${of ?? "all guests"}`,
  },
  "delete-backups": {
    plan: planner(({ deps }, task) => planBackupDeletion(deps, task)),
    text: (_guest, { of, names, id }) => `delete the backups ${id ?? names.join(" ")} of ${of}`,
  },
  restore: {
    plan: planner(restore),
    text: (guest, { source }) => `copy the backup ${source.name} to new disks of ${guest}`,
    recovery: fileCreation,
    volumeRecovery: volumeCreation,
  },
  "use-restored": {
    plan: planner(useRestored),
    text: (guest, { source }) =>
      "job" in source ? `undo the restore of ${guest}` : `restore ${guest} from the backup ${source.name}`,
  },
  "check-former": {
    plan: planner(checkFormer),
    text: (guest) => `check the former disks of ${guest}`,
    recovery: { recover: async () => "undone" },
  },
  "delete-copy": {
    plan: planner(deleteCopy),
    text: (guest, { disks }) => `delete the replaced copy ${disks.map(({ place }) => place).join(" ")} of ${guest}`,
  },
  "test-backup": {
    plan: planner(planBackupTest),
    text: (_guest, { of, source }) => `test the backup ${source.name} of ${of}`,
  },
};
