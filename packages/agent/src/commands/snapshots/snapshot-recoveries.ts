import { recoverExternal } from "@berth/records/jobs/storage/external-snapshot";
import { settleInternal } from "@berth/records/jobs/storage/internal-snapshot";
import { recoverMerge } from "@berth/records/jobs/storage/snapshot-merge";
import { recoverRevert } from "@berth/records/jobs/storage/snapshot-revert";
import { filesIntent, readIntent } from "../shared/job-files.ts";
import type { TaskRecoveries } from "../shared/task-context.ts";
import { mergePorts } from "./merge-ports.ts";
import { SnapshotGuest } from "./snapshot-guest.ts";
import { externalIntent, mergeIntent, revertIntent } from "./snapshot-intents.ts";
import { externalPorts, internalPorts, revertPorts } from "./snapshot-ports.ts";

export const snapshotRecoveries: TaskRecoveries = {
  "create-snapshot": {
    recover: (job, { name }) =>
      SnapshotGuest.run(job, (subject) => {
        const intent = readIntent(filesIntent.or(externalIntent), job);
        return "files" in intent
          ? settleInternal(internalPorts(subject, name), intent.files, "creation")
          : recoverExternal(externalPorts(subject, name), intent.overlays);
      }),
  },
  "delete-snapshot": {
    recover: (job, { name }) =>
      SnapshotGuest.run(job, (subject) => {
        const intent = readIntent(filesIntent.or(mergeIntent), job);
        return "files" in intent
          ? settleInternal(internalPorts(subject, name), intent.files, "deletion")
          : recoverMerge(mergePorts(subject, name, intent), intent);
      }),
  },
  "revert-snapshot": {
    recover: (job, { name }) =>
      SnapshotGuest.run(job, (subject) => {
        const intent = readIntent(revertIntent, job);
        return recoverRevert(revertPorts(subject, name, intent), intent);
      }),
  },
};
