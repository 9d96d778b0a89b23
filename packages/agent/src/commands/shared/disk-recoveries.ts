import { recoverCreation, undoCreation } from "@berth/records/jobs/storage/file-creation";
import { promiseOf } from "../../core/tasks.ts";
import { recoverDeletion } from "../delete/delete-disks.ts";
import { recoverGrowth } from "../hardware/grow-disk.ts";
import { thaw } from "./freeze.ts";
import { creationIntent, creationPorts, readIntent } from "./job-files.ts";
import { type InterruptedTask, openIfActive, type TaskRecoveries } from "./task-context.ts";

const creation = {
  async recover(subject: InterruptedTask) {
    const { files, isBackup } = readIntent(creationIntent, subject);
    await using images = isBackup ? await openIfActive(subject.deps, subject.guest) : undefined;
    // Neither waits for the other: the storage may hang, and the guest may not respond.
    const [recovery, thawing] = [
      promiseOf(recoverCreation(creationPorts(subject, isBackup), files)),
      images && thaw(images, subject.warn),
    ];
    await Promise.allSettled([recovery, thawing]);
    await thawing;
    return await recovery;
  },
  async undo(subject: InterruptedTask) {
    await promiseOf(undoCreation(creationPorts(subject, false), readIntent(creationIntent, subject).files));
  },
};

export const diskRecoveries: TaskRecoveries = {
  clone: creation,
  restore: creation,
  "create-disk": creation,
  "new-disk": creation,
  // The task only checks that an image is free, which may no longer be true.
  "use-disk": { recover: async () => "undone" },
  "grow-disk": { recover: recoverGrowth },
  "delete-disks": { recover: recoverDeletion },
};
