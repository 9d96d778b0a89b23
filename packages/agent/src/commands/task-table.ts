/** The steps of jobs that work on a guest's data. Their schemas are stored, and are in `guests/guest-calls.ts`. */

import type { GuestTask } from "../guests/guest-calls.ts";
import { backupTasks } from "./backups/tasks.ts";
import { cloneTasks } from "./clone/tasks.ts";
import { deleteTasks } from "./delete/tasks.ts";
import { hardwareTasks } from "./hardware/tasks.ts";
import { importTasks } from "./import/tasks.ts";
import { newGuestTasks } from "./new/tasks.ts";
import { renameTasks } from "./rename/tasks.ts";
import type { TaskRow, TaskRows } from "./shared/task-context.ts";
import { snapshotTasks } from "./snapshots/tasks.ts";
import { volumeTasks } from "./volumes/tasks.ts";

const rows: TaskRows<GuestTask["kind"]> = {
  ...newGuestTasks,
  ...hardwareTasks,
  ...cloneTasks,
  ...renameTasks,
  ...snapshotTasks,
  ...deleteTasks,
  ...volumeTasks,
  ...backupTasks,
  ...importTasks,
};

export function taskRowOf({ kind }: GuestTask): TaskRow<GuestTask> {
  return rows[kind] as TaskRow<GuestTask>;
}
