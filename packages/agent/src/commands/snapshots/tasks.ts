import { recoverExternal } from "@berth/records/jobs/storage/external-snapshot";
import { settleInternal } from "@berth/records/jobs/storage/internal-snapshot";
import { recoverMerge } from "@berth/records/jobs/storage/snapshot-merge";
import { recoverRevert } from "@berth/records/jobs/storage/snapshot-revert";
import { defineFirst, dropDetachedDisks } from "../../guests/definitions/next-definition.ts";
import { filesIntent, readIntent } from "../shared/job-files.ts";
import { requireSafeShutdown } from "../shared/shutdown-check.ts";
import {
  openImages,
  type PlannedTask,
  readTaskGuest,
  type TaskGuest,
  type TaskOf,
  type TaskPlanner,
  type TaskRows,
} from "../shared/task-context.ts";
import { watched, withSettledGuest } from "../shared/task-planners.ts";
import { mergePorts } from "./merge-ports.ts";
import { nativeImagesOf, planNativeSnapshot, recoverNativeTask } from "./native-snapshots.ts";
import { SnapshotGuest } from "./snapshot-guest.ts";
import { externalIntent, mergeIntent, revertIntent } from "./snapshot-intents.ts";
import { externalPorts, internalPorts, revertPorts } from "./snapshot-ports.ts";
import { requireCurrentSources } from "./snapshot-sources.ts";
import { createSnapshot, deleteSnapshot, requireWholeImages, revertSnapshot } from "./snapshot-tasks.ts";

type SnapshotKind = "create-snapshot" | "delete-snapshot" | "revert-snapshot";

export const snapshotTasks: TaskRows<SnapshotKind> = {
  "create-snapshot": {
    plan: snapshotPlanner(createSnapshot),
    text: (guest, { name }) => `create snapshot ${name} of ${guest}`,
    recovery: {
      recover: (job, { name }) =>
        SnapshotGuest.run(job, (subject) => {
          const intent = readIntent(filesIntent.or(externalIntent), job);
          return "files" in intent
            ? settleInternal(internalPorts(subject, name), intent.files, "creation")
            : recoverExternal(externalPorts(subject, name), intent.overlays);
        }),
    },
    volumeRecovery: { recover: recoverNativeTask },
  },
  "delete-snapshot": {
    plan: snapshotPlanner(deleteSnapshot),
    text: (guest, { name }) => `delete snapshot ${name} of ${guest}`,
    recovery: {
      recover: (job, { name }) =>
        SnapshotGuest.run(job, (subject) => {
          const intent = readIntent(filesIntent.or(mergeIntent), job);
          return "files" in intent
            ? settleInternal(internalPorts(subject, name), intent.files, "deletion")
            : recoverMerge(mergePorts(subject, name, intent), intent);
        }),
    },
    volumeRecovery: { recover: recoverNativeTask },
  },
  "revert-snapshot": {
    plan: snapshotPlanner(revertSnapshot),
    text: (guest, { name }) => `revert snapshot ${name} of ${guest}`,
    recovery: {
      recover: (job, { name }) =>
        SnapshotGuest.run(job, (subject) => {
          const intent = readIntent(revertIntent, job);
          return recoverRevert(revertPorts(subject, name, intent), intent);
        }),
    },
    volumeRecovery: { recover: recoverNativeTask },
  },
};

function snapshotPlanner<Task extends TaskOf<SnapshotKind>>(
  planInImages: (subject: TaskGuest, task: Task) => PlannedTask | Promise<PlannedTask>,
): TaskPlanner<Task> {
  return (job, task, use) =>
    withSettledGuest(job, task.kind === "revert-snapshot" ? "revert" : "change", async (running) => {
      const { deps, guest, jobId } = job;
      await defineFirst(deps, guest, "libvirt keeps snapshots only for a domain");
      const later = running === undefined ? await dropDetachedDisks(deps, guest) : [];
      await using images = await openImages(deps, guest);
      const subject = await readTaskGuest(deps, guest, images, jobId);
      requireWholeImages(subject);
      await requireCurrentSources(subject);
      const native = nativeImagesOf(subject);
      const planned = await (native ? planNativeSnapshot(subject, native, task) : planInImages(subject, task));
      // A revert of the memory replaces the guest's process too, if their hardware differs.
      if (task.kind === "revert-snapshot")
        await requireSafeShutdown(deps, guest, await images.definition({ inactive: true }));
      const warnings = (task.kind === "create-snapshot" ? later : []).map(
        (target) => `warning: The snapshot does not include ${target}, which ${guest} gets at its next start.`,
      );
      return await use(watched(job, { ...planned, sentences: [...planned.sentences, ...warnings] }));
    });
}
