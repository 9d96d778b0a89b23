import { fileCreation } from "../shared/file-recovery.ts";
import type { TaskRows } from "../shared/task-context.ts";
import { diskPlanner } from "../shared/task-planners.ts";
import { volumeCreation } from "../volumes/volume-creation.ts";
import { recoverVolumeGrowth } from "../volumes/volume-growth.ts";
import { createDisk, useDisk } from "./disk-tasks.ts";
import { growDisk, recoverGrowth } from "./grow-disk.ts";

export const hardwareTasks: TaskRows<"create-disk" | "use-disk" | "grow-disk"> = {
  "create-disk": {
    plan: diskPlanner(createDisk, "none"),
    text: (guest, { target }) => `create disk ${target} of ${guest}`,
    recovery: fileCreation,
    volumeRecovery: volumeCreation,
  },
  "use-disk": {
    plan: diskPlanner(useDisk, "none"),
    text: (guest, { target }) => `use disk ${target} of ${guest}`,
    // The task only checks that an image is free, which may no longer be true.
    recovery: { recover: async () => "undone" },
  },
  "grow-disk": {
    plan: diskPlanner(growDisk),
    text: (guest, { target }) => `grow disk ${target} of ${guest}`,
    recovery: { recover: recoverGrowth },
    volumeRecovery: { recover: recoverVolumeGrowth },
  },
};
