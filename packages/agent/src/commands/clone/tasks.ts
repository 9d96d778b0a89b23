import { fileCreation } from "../shared/file-recovery.ts";
import type { TaskRows } from "../shared/task-context.ts";
import { diskPlanner } from "../shared/task-planners.ts";
import { discardVolumes } from "../volumes/volume-creation.ts";
import { cloneGuest } from "./clone-task.ts";

export const cloneTasks: TaskRows<"clone"> = {
  clone: {
    plan: diskPlanner(cloneGuest, "copy"),
    text: (guest, { name }) => `clone ${guest} to ${name}`,
    recovery: fileCreation,
    // A clone may also have a file, for its UEFI variables. That is made last, so its recovery decides.
    volumeRecovery: {
      async recover(interrupted) {
        const intent = interrupted.intent as object;
        const subject = { ...interrupted, save: (files: object) => interrupted.save({ ...intent, ...files }) };
        const result = "files" in intent ? await fileCreation.recover(subject) : "undone";
        return result === "undone" ? discardVolumes(subject) : result;
      },
      async undo(subject) {
        if ("files" in (subject.intent as object)) await fileCreation.undo(subject);
        await discardVolumes(subject);
      },
    },
  },
};
