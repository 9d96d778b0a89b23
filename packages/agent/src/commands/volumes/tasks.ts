import { withFormerGuest } from "../delete/former-guests.ts";
import type { TaskRows } from "../shared/task-context.ts";
import { diskPlanner, planner } from "../shared/task-planners.ts";
import { repairReplicas, verifyReplicas } from "./replica-tasks.ts";
import { deleteVolumes, recoverVolumeDeletion } from "./volume-deletion.ts";
import { moveToPool, recoverMovedDisk } from "./volume-move.ts";

export const volumeTasks: TaskRows<"move-disk" | "delete-volumes" | "repair-replicas" | "verify-replicas"> = {
  "move-disk": {
    plan: diskPlanner(moveToPool, "move"),
    text: (guest, { target }) => `move disk ${target} of ${guest}`,
    volumeRecovery: { recover: recoverMovedDisk },
  },
  "delete-volumes": {
    plan: planner(({ deps, guest }, task) => deleteVolumes(withFormerGuest(deps, guest), guest, task)),
    text: (guest) => `delete the volumes of ${guest}`,
    volumeRecovery: { recover: recoverVolumeDeletion },
  },
  "repair-replicas": {
    plan: planner(({ deps, guest }, task) => repairReplicas(deps, task.of ?? guest, task)),
    text: (guest, { pool, of }) => `repair the replicas of ${pool ?? of ?? guest}`,
    // What a repair has restored is in order, and the next one continues from there.
    volumeRecovery: { recover: async () => "undone" },
  },
  "verify-replicas": {
    plan: planner(({ deps }, task) => verifyReplicas(deps, task)),
    text: (_guest, { pool }) => `verify the replicas of ${pool}`,
    volumeRecovery: { recover: async () => "undone" },
  },
};
