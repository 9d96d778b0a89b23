import { diskRecoveries } from "../shared/disk-recoveries.ts";
import type { InterruptedTask, TaskRecoveries } from "../shared/task-context.ts";
import { recoverNativeTask } from "../snapshots/native-snapshots.ts";
import { discardVolumes } from "./volume-creation.ts";
import { recoverVolumeDeletion } from "./volume-deletion.ts";
import { recoverVolumeGrowth } from "./volume-growth.ts";
import { recoverMovedDisk } from "./volume-move.ts";

const creation = {
  recover: discardVolumes,
  undo: async (subject: InterruptedTask) => void (await discardVolumes(subject)),
};

/** For the tasks whose intent names volumes. */
export const volumeRecoveries: TaskRecoveries = {
  "new-disk": creation,
  "create-disk": creation,
  restore: creation,
  // A clone may also have a file, for its UEFI variables. That is made last, so its recovery decides.
  clone: {
    async recover(interrupted, task) {
      const intent = interrupted.intent as object;
      const subject = { ...interrupted, save: (files: object) => interrupted.save({ ...intent, ...files }) };
      const hasFiles = "files" in intent;
      const result = hasFiles ? await diskRecoveries.clone?.recover(subject, task) : undefined;
      return result === undefined || result === "undone" ? discardVolumes(subject) : result;
    },
    async undo(subject, task) {
      if ("files" in (subject.intent as object)) await diskRecoveries.clone?.undo?.(subject, task);
      await discardVolumes(subject);
    },
  },
  "grow-disk": { recover: recoverVolumeGrowth },
  "move-disk": { recover: recoverMovedDisk },
  // What a repair has restored is in order, and the next one continues from there.
  "repair-replicas": { recover: async () => "undone" },
  "verify-replicas": { recover: async () => "undone" },
  "delete-volumes": { recover: recoverVolumeDeletion },
  "create-snapshot": { recover: recoverNativeTask },
  "revert-snapshot": { recover: recoverNativeTask },
  "delete-snapshot": { recover: recoverNativeTask },
};
