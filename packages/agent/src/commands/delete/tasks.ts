import type { TaskRows } from "../shared/task-context.ts";
import { planner, watched } from "../shared/task-planners.ts";
import { deleteDisks, recoverDeletion } from "./delete-disks.ts";
import { withFormerGuest } from "./former-guests.ts";

export const deleteTasks: TaskRows<"delete-disks"> = {
  "delete-disks": {
    plan: planner(async (subject, task) =>
      watched(subject, await deleteDisks(withFormerGuest(subject.deps, subject.guest), subject.guest, task)),
    ),
    text: (guest, { paths = [] }) => ["delete disks", ...paths, "of", guest].join(" "),
    recovery: { recover: recoverDeletion },
  },
};
