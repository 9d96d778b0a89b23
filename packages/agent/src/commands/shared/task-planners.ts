/** The checks that tasks share before they are planned, and their watch for a start of the guest. */
import { setTimeout as delay } from "node:timers/promises";
import type { GuestId } from "@berth/claims";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import type { DiskUse } from "@berth/records/start/disk-uses";
import { diskHost, refuseBackupFiles } from "@berth/storage";
import { promiseOf } from "../../core/tasks.ts";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import type { GuestTask } from "../../guests/guest-calls.ts";
import {
  type DiskGuest,
  isAtHome,
  openIfActive,
  type PlannedTask,
  readTaskDisks,
  recordAtHome,
  redefine,
  refusal,
  requireImages,
  requireUsableDisks,
  type TaskControl,
  type TaskDependencies,
  type TaskPlanner,
  type TaskSubject,
} from "./task-context.ts";

/** How soon the copy of a guest that is off ends once the guest is to start. Its lock would keep the guest off. */
const watchMs = 100;

/** How long a task waits for the claim of a guest that runs here. */
const claimMs = 10_000;

/** For a task that makes all of its own checks. */
export function planner<Task extends GuestTask>(
  plan: (subject: TaskSubject, task: Task) => Promise<PlannedTask>,
): TaskPlanner<Task> {
  return async (subject, task, use) => use(await plan(subject, task));
}

/** For a task on the disks of a guest that runs here or is stopped here. */
export function diskPlanner<Task extends GuestTask>(
  plan: (subject: DiskGuest, task: Task) => Promise<PlannedTask>,
  checks: DiskChecks = "change",
): TaskPlanner<Task> {
  return (subject, task, use) =>
    withSettledGuest(subject, checks, async (running) => {
      const { deps, guest } = subject;
      const next = await nextDefinition(deps, guest);
      if (next === undefined)
        throw refusal(`it has no definition of ${guest}; see \`berth explain ${guestWord(guest)}\``);
      const disks = await readTaskDisks(deps, (await running?.definition()) ?? next);
      return use(watched(subject, await plan({ ...subject, running, next, disks }, task)));
    });
}

/** What a task does with the present disks of a stopped guest. */
export type DiskChecks = DiskUse | "none";

/** Refuses a guest that is neither running nor stopped here. `use` gets its images if it has a process. */
export async function withSettledGuest<Result>(
  { deps, guest }: TaskSubject,
  checks: DiskChecks,
  use: (running: GuestImages | undefined) => Promise<Result>,
): Promise<Result> {
  requireImages(deps, guest);
  await redefine(deps, guest);
  await using running = await openIfActive(deps, guest);
  await requireSettled(deps, guest, running !== undefined);
  if (running === undefined && checks !== "none") await requireSoundDisks(deps, guest, checks);
  return await use(running);
}

/** Makes the task end if its stopped guest is started, and records the guest's state after it. */
export function watched({ deps, guest }: TaskSubject, planned: PlannedTask): PlannedTask {
  return { ...planned, run: (control) => run(deps, guest, planned, control) };
}

/** A script's next command can arrive between the push that promises a running guest and the guest's adoption. */
async function awaitClaim({ ownership, home }: TaskDependencies, guest: GuestId): Promise<void> {
  const isBeingClaimed = () => {
    const { phase = "idle", claim } = ownership.guest(guest) ?? {};
    return ["idle", "claiming", "adopting"].includes(phase) && (claim?.owner ?? home.self) === home.self;
  };
  for (let waitedMs = 0; waitedMs < claimMs && isBeingClaimed(); waitedMs += watchMs) await delay(watchMs);
}

async function requireSettled(deps: TaskDependencies, guest: GuestId, isActive: boolean): Promise<void> {
  if (isActive) await awaitClaim(deps, guest);
  const job = (await deps.hypervisors.of(guest)).histories?.jobs(guest)?.name;
  if (job !== undefined && !deps.exports.yields(guest))
    throw refusal(`${job} of ${guest} is running; try again when it has ended`);
  const view = deps.ownership.guest(guest);
  const isSettled = isActive
    ? view?.owned === true && ["running", "suspended"].includes(view.phase)
    : isAtHome(deps, guest);
  const isStopped = !isActive && deps.recorder.machine.home.isKeptOff(guest);
  if (!isSettled && isStopped && deps.startCheck.recordOf(guest)?.applied === false)
    throw refusal(
      `this host has only the record of ${guest}, as after a reinstallation; start the guest once to define it again`,
    );
  if (!isSettled)
    throw refusal(`${guest} is neither running nor stopped here; see \`berth explain ${guestWord(guest)}\``);
  if (isActive || deps.startCheck.recordOf(guest) !== undefined) return;
  const elsewhere = (await promiseOf(deps.startCheck.dataObstacles([guest]))).get(guest);
  if (elsewhere !== undefined) throw refusal(`the state of ${guest} is not here: ${elsewhere.why}`);
}

async function requireSoundDisks(deps: TaskDependencies, guest: GuestId, use: DiskUse): Promise<void> {
  const next = await nextDefinition(deps, guest);
  if (next === undefined) return;
  await refuseBackupFiles(next, diskHost(deps.policy.resolveVolume));
  await requireUsableDisks(deps, guest, next, use);
}

async function run(deps: TaskDependencies, guest: GuestId, planned: PlannedTask, control: TaskControl): Promise<void> {
  const started = new AbortController();
  const watch = () => isAtHome(deps, guest) || started.abort(refusal(`${guest} was started meanwhile`));
  using _timer = isAtHome(deps, guest) ? setInterval(watch, watchMs) : undefined;
  await planned.run({ ...control, signal: AbortSignal.any([control.signal, started.signal]) });
  deps.recorder.machine.request(guest);
  await recordAtHome(deps, guest);
}
