import { setTimeout as delay } from "node:timers/promises";
import type { GuestId } from "@berth/claims";
import { guestWord } from "@berth/model";
import { diskHost, refuseBackupFiles } from "@berth/storage";
import { promiseOf } from "../core/tasks.ts";
import { defineFirst, dropDetachedDisks, nextDefinition } from "../guests/definitions/next-definition.ts";
import type { GuestTask } from "../guests/guest-calls.ts";
import { backUp } from "./backups/backup-task.ts";
import { restore } from "./backups/restore-task.ts";
import { useRestored } from "./backups/use-restored.ts";
import { verifyBackups } from "./backups/verify-backups.ts";
import { cloneGuest } from "./clone/clone-task.ts";
import { deleteDisks } from "./delete/delete-disks.ts";
import { createDisk, newDisk, useDisk } from "./hardware/disk-tasks.ts";
import { growDisk } from "./hardware/grow-disk.ts";
import { requireSafeShutdown } from "./shared/shutdown-check.ts";
import {
  isAtHome,
  openIfActive,
  openImages,
  type PlannedTask,
  readTaskDisks,
  readTaskGuest,
  recordAtHome,
  redefine,
  refusal,
  requireCompleteDisks,
  requireImages,
  type TaskControl,
  type TaskDependencies,
} from "./shared/task-context.ts";
import { nativeImagesOf, planNativeSnapshot } from "./snapshots/native-snapshots.ts";
import { createSnapshot, deleteSnapshot, requireWholeImages, revertSnapshot } from "./snapshots/snapshot-tasks.ts";
import { repairReplicas, verifyReplicas } from "./volumes/replica-tasks.ts";
import { deleteVolumes } from "./volumes/volume-deletion.ts";
import { moveToPool } from "./volumes/volume-move.ts";

const diskPlanners = {
  "grow-disk": growDisk,
  "create-disk": createDisk,
  "use-disk": useDisk,
  clone: cloneGuest,
  "move-disk": moveToPool,
};

const snapshotPlanners = {
  "create-snapshot": createSnapshot,
  "revert-snapshot": revertSnapshot,
  "delete-snapshot": deleteSnapshot,
};

/** How soon the copy of a guest that is off ends once the guest is to start. Its lock would keep the guest off. */
const watchMs = 100;

/** How long a task waits for the claim of a guest that runs here. */
const claimMs = 10_000;

/** Plans a task on the host that owns the guest, or is its home. The plan can be run until `use` settles. */
export async function withPlannedTask<Result>(
  deps: TaskDependencies,
  { guest, task, jobId }: { readonly guest: GuestId; readonly task: GuestTask; readonly jobId: string },
  use: (planned: PlannedTask) => Result | Promise<Result>,
): Promise<Result> {
  const watched = (planned: PlannedTask) => use({ ...planned, run: (control) => run(deps, guest, planned, control) });
  if (task.kind === "delete-disks") return watched(await deleteDisks(deps, guest, task));
  if (task.kind === "new-disk") return use(await newDisk({ deps, guest, jobId }, task));
  if (task.kind === "delete-volumes") return use(await deleteVolumes(deps, guest, task));
  if (task.kind === "repair-replicas") return use(await repairReplicas(deps, task.of ?? guest, task));
  if (task.kind === "verify-replicas") return use(await verifyReplicas(deps, task));
  if (task.kind === "back-up") return use(await backUp({ deps, guest: task.of, jobId }));
  if (task.kind === "verify-backups") return use(await verifyBackups(deps, task));
  if (task.kind === "restore") return use(await restore({ deps, guest, jobId }, task));
  if (task.kind === "use-restored") return use(await useRestored({ deps, guest, jobId }, task));
  requireImages(deps, guest);
  await redefine(deps, guest);
  await using running = await openIfActive(deps, guest);
  await requireSettled(deps, guest, running !== undefined);
  if (running === undefined) await requireSoundDisks(deps, guest, task);
  if (task.kind === "create-snapshot" || task.kind === "revert-snapshot" || task.kind === "delete-snapshot") {
    await defineFirst(deps, guest, "libvirt keeps snapshots only for a domain");
    const later = running === undefined ? await dropDetachedDisks(deps, guest) : [];
    await using images = await openImages(deps, guest);
    const subject = await readTaskGuest(deps, guest, images, jobId);
    requireWholeImages(subject);
    const native = nativeImagesOf(subject);
    const planned = await (native
      ? planNativeSnapshot(subject, native, task)
      : snapshotPlanners[task.kind](subject, task as never));
    // A revert of the memory replaces the guest's process too, if their hardware differs.
    if (task.kind === "revert-snapshot")
      await requireSafeShutdown(deps, guest, await images.definition({ inactive: true }));
    const warnings = (task.kind === "create-snapshot" ? later : []).map(
      (target) => `warning: The snapshot does not include ${target}, which ${guest} gets at its next start.`,
    );
    return await watched({ ...planned, sentences: [...planned.sentences, ...warnings] });
  }
  const next = await nextDefinition(deps, guest);
  if (next === undefined) throw refusal(`it has no definition of ${guest}; see \`berth explain ${guestWord(guest)}\``);
  const disks = await readTaskDisks(deps, (await running?.definition()) ?? next);
  return await watched(await diskPlanners[task.kind]({ deps, guest, jobId, running, next, disks }, task as never));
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

/** Makes those checks of a start that keep a task from damaging a backup, or from hiding half a copy. */
async function requireSoundDisks(deps: TaskDependencies, guest: GuestId, { kind }: GuestTask): Promise<void> {
  const next = kind === "create-disk" || kind === "use-disk" ? undefined : await nextDefinition(deps, guest);
  if (next === undefined) return;
  await refuseBackupFiles(next, diskHost(deps.policy.resolveVolume));
  // A revert may discard the incomplete image.
  if (kind !== "revert-snapshot") await requireCompleteDisks(deps, guest, next);
}

async function run(deps: TaskDependencies, guest: GuestId, planned: PlannedTask, control: TaskControl): Promise<void> {
  const started = new AbortController();
  const watch = () => isAtHome(deps, guest) || started.abort(refusal(`${guest} was started meanwhile`));
  using _timer = isAtHome(deps, guest) ? setInterval(watch, watchMs) : undefined;
  await planned.run({ ...control, signal: AbortSignal.any([control.signal, started.signal]) });
  deps.recorder.machine.request(guest);
  await recordAtHome(deps, guest);
}

export function taskText(guest: GuestId, task: GuestTask): string {
  if (task.kind === "clone") return `clone ${guest} to ${task.name}`;
  if (task.kind === "back-up") return `back up ${task.of}`;
  if (task.kind === "verify-backups") return `verify the backups of ${task.of ?? "all guests"}`;
  if (task.kind === "restore") return `copy the backup ${task.source.name} to new disks of ${guest}`;
  if (task.kind === "use-restored") return `restore ${guest} from the backup ${task.source.name}`;
  if (task.kind === "new-disk") return `create the disk of ${guest}`;
  if (task.kind === "delete-volumes") return `delete the volumes of ${guest}`;
  if (task.kind === "repair-replicas" || task.kind === "verify-replicas")
    return `${task.kind.replace("-", " the ")} of ${task.pool ?? ("of" in task ? task.of : undefined) ?? guest}`;
  const what = task.kind === "delete-disks" ? (task.paths ?? []).join(" ") : "name" in task ? task.name : task.target;
  return [task.kind.replace("-", " "), what, "of", guest].filter(Boolean).join(" ");
}
