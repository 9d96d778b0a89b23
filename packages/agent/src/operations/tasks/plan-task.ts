import { type GuestId, isRecordCurrent, versionHost } from "@berth/claims";
import { guestWord } from "@berth/model";
import { promiseOf } from "../../core/tasks.ts";
import type { GuestTask } from "../../guests/guest-calls.ts";
import { cloneGuest } from "./clone-task.ts";
import { deleteDisks } from "./delete-disks.ts";
import { createDisk, growDisk, useDisk } from "./disk-tasks.ts";
import { createSnapshot, deleteSnapshot, revertSnapshot } from "./snapshot-tasks.ts";
import {
  openImages,
  type PlannedTask,
  readTaskGuest,
  refusal,
  type TaskControl,
  type TaskDependencies,
} from "./task-context.ts";

const planners = {
  "grow-disk": growDisk,
  "create-disk": createDisk,
  "use-disk": useDisk,
  clone: cloneGuest,
  "create-snapshot": createSnapshot,
  "revert-snapshot": revertSnapshot,
  "delete-snapshot": deleteSnapshot,
};

/** How soon the copy of a guest that is off ends once the guest is to start. Its lock would keep the guest off. */
const watchMs = 100;

/** Plans a task on the host that owns the guest, or is its home. The plan can be run until `use` settles. */
export async function withPlannedTask<Result>(
  deps: TaskDependencies,
  { guest, task, jobId }: { readonly guest: GuestId; readonly task: GuestTask; readonly jobId: string },
  use: (planned: PlannedTask) => Result | Promise<Result>,
): Promise<Result> {
  const watched = (planned: PlannedTask) => use({ ...planned, run: (control) => run(deps, guest, planned, control) });
  if (task.kind === "delete-disks") return watched(await deleteDisks(deps, guest, task));
  await using images = await openImages(deps, guest);
  const subject = await readTaskGuest(deps, guest, images, jobId);
  const job = (await deps.hypervisors.of(guest)).histories?.jobs(guest)?.name;
  if (job !== undefined) throw refusal(`${job} of ${guest} is running; try again when it has ended`);
  const view = deps.ownership.guest(guest);
  const isSettled = subject.isActive
    ? view?.owned === true && ["running", "suspended"].includes(view.phase)
    : isAtHome(deps, guest);
  if (!isSettled)
    throw refusal(`${guest} is neither running nor stopped here; see \`berth explain ${guestWord(guest)}\``);
  return await watched(await planners[task.kind](subject, task as never));
}

/** Whether the guest is kept off, and no other host has a newer state of it. */
function isAtHome({ recorder, records, ownership, home }: TaskDependencies, guest: GuestId): boolean {
  const [record, view] = [records.get(guest), ownership.guest(guest)];
  const isOwn = record === undefined || (record.host === versionHost(home.self) && record.applied);
  const isUnclaimed = (view?.claim?.owner ?? home.self) === home.self;
  return (
    isOwn && isUnclaimed && isRecordCurrent(record, view?.requiredRecord) && recorder.machine.home.isKeptOff(guest)
  );
}

async function run(deps: TaskDependencies, guest: GuestId, planned: PlannedTask, control: TaskControl): Promise<void> {
  const started = new AbortController();
  const watch = () => isAtHome(deps, guest) || started.abort(refusal(`${guest} was started meanwhile`));
  using _timer = isAtHome(deps, guest) ? setInterval(watch, watchMs) : undefined;
  await planned.run({ ...control, signal: AbortSignal.any([control.signal, started.signal]) });
  deps.recorder.machine.request(guest);
  // The recorder reports its own failures, and tries again.
  await promiseOf(deps.recorder.machine.home.record(guest)).catch(() => {});
}

export function taskText(guest: GuestId, task: GuestTask): string {
  if (task.kind === "clone") return `clone ${guest} to ${task.name}`;
  const what = task.kind === "delete-disks" ? (task.paths ?? []).join(" ") : "name" in task ? task.name : task.target;
  return `${task.kind.replace("-", " ")} ${what} of ${guest}`;
}
