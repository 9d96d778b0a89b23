import { fileCreation } from "../shared/file-recovery.ts";
import type { TaskRows } from "../shared/task-context.ts";
import { planner } from "../shared/task-planners.ts";
import { volumeCreation } from "../volumes/volume-creation.ts";
import { backUp } from "./backup-task.ts";
import { restore } from "./restore-task.ts";
import { useRestored } from "./use-restored.ts";
import { verifyBackups } from "./verify-backups.ts";

export const backupTasks: TaskRows<"back-up" | "verify-backups" | "restore" | "use-restored"> = {
  "back-up": {
    plan: planner((subject, { of }) => backUp({ ...subject, guest: of })),
    text: (_guest, { of }) => `back up ${of}`,
  },
  "verify-backups": {
    plan: planner(({ deps }, task) => verifyBackups(deps, task)),
    text: (_guest, { of }) => `verify the backups of ${of ?? "all guests"}`,
  },
  restore: {
    plan: planner(restore),
    text: (guest, { source }) => `copy the backup ${source.name} to new disks of ${guest}`,
    recovery: fileCreation,
    volumeRecovery: volumeCreation,
  },
  "use-restored": {
    plan: planner(useRestored),
    text: (guest, { source }) => `restore ${guest} from the backup ${source.name}`,
  },
};
