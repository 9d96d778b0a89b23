import { recoverCreation, undoCreation } from "@berth/records/jobs/storage/file-creation";
import { promiseOf } from "../../core/tasks.ts";
import { thaw } from "./freeze.ts";
import { creationIntent, creationPorts, readIntent } from "./job-files.ts";
import { type InterruptedTask, openIfActive } from "./task-context.ts";

/** Recovers a task that creates image files. */
export const fileCreation = {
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
