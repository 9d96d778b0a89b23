/** Snapshots that the storage of all of a guest's disks keeps itself, as Ceph does. They need no metadata in libvirt. */
import { disksByTarget, imageFormat, isWritableDisk, readDisk } from "@berth/domain-xml";
import {
  type NativeSnapshotPorts,
  recoverNativeRevert,
  recoverNativeSnapshot,
  revertNativeSnapshot,
  takeNativeSnapshot,
} from "@berth/records/jobs/storage/volume-steps";
import type { VolumeSnapshots } from "@berth/storage/volumes";
import * as z from "zod";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import type { SnapshotItem } from "../../guests/guest-calls.ts";
import { readIntent } from "../shared/job-files.ts";
import {
  type InterruptedTask,
  isAtHome,
  openIfActive,
  type PlannedTask,
  refusal,
  type TaskDependencies,
  type TaskGuest,
  type TaskOf,
} from "../shared/task-context.ts";
import {
  captureAll,
  type GuestVolume,
  type RunningTask,
  release,
  volumeOf,
  volumesIntent,
} from "../volumes/volume-guest.ts";

type SnapshotTask = TaskOf<"create-snapshot" | "revert-snapshot" | "delete-snapshot">;

const stagedIntent = volumesIntent.extend({ stage: z.enum(["planned", "captured", "aside", "reverted"]) });
const draftPrefix = "berth-job-";

/** Undefined unless every disk is a raw volume on such storage that only this guest writes to. */
export function nativeImagesOf({
  deps,
  definition,
}: Pick<TaskGuest, "deps" | "definition">): readonly GuestVolume[] | undefined {
  const disks = [...disksByTarget(definition)].filter(([, element]) => isWritableDisk(element));
  const own = disks.filter(([, element]) => (imageFormat(element) ?? "raw") === "raw" && readDisk(element)?.exclusive);
  const images = own
    .flatMap(([target, element]) => volumeOf(deps, { target, element }) ?? [])
    .filter(({ pool }) => deps.pools.volumes(pool).snapshots !== undefined);
  return images.length > 0 && images.length === disks.length ? images : undefined;
}

function snapshotsOf({ pools }: TaskDependencies, { pool }: GuestVolume): VolumeSnapshots {
  return pools.volumes(pool).snapshots as VolumeSnapshots;
}

export async function listNativeSnapshots(
  deps: TaskDependencies,
  images: readonly GuestVolume[],
): Promise<SnapshotItem[]> {
  const lists = await Promise.all(images.map((image) => snapshotsOf(deps, image).list(image.name)));
  const finished = lists.flat().filter(({ name }) => !name.startsWith(draftPrefix));
  return [...Map.groupBy(finished, ({ name }) => name)].map(([name, [first]]) => {
    const lacking = images.find((_, index) => !lists[index]?.some((each) => each.name === name));
    return {
      name,
      created_at: new Date(Date.parse(first?.timestamp ?? "") || 0).toISOString(),
      parent: null,
      current: false,
      memory: false,
      external: false,
      state: lacking === undefined ? "complete" : "incomplete",
      ...(lacking && { state_reason: `its disk ${lacking.target} is not part of it; detach that disk first` }),
    };
  });
}

export async function planNativeSnapshot(
  subject: TaskGuest,
  volumes: readonly GuestVolume[],
  { kind, name }: SnapshotTask,
): Promise<PlannedTask> {
  const { deps, guest, isActive } = subject;
  const found = (await listNativeSnapshots(deps, volumes)).find((each) => each.name === name);
  const plan = (sentences: string[], run: (job: RunningTask) => Promise<void>): PlannedTask => ({
    sentences,
    intent: { version: 1, volumes, stage: "planned" },
    run: (control) => run({ ...subject, ...control }),
  });
  if (kind === "create-snapshot") {
    if (found !== undefined || name.startsWith(draftPrefix))
      throw refusal(`${guest} already has a snapshot ${name}, or that name is reserved`);
    const sentence = `Ceph takes the snapshot ${name} of the disks of ${guest}, without its memory, definition and firmware state.`;
    return plan([sentence], (job) => promiseOf(takeNativeSnapshot(portsOf(job, volumes, name))));
  }
  if (found === undefined) throw refusal(`${guest} has no snapshot ${name}`);
  if (kind === "delete-snapshot")
    return plan([`The snapshot ${name} of ${guest} is deleted.`], (job) => remove(job, volumes, name));
  if (found.state !== "complete") throw refusal(`the snapshot ${name} cannot be restored: ${found.state_reason}`);
  if (!isActive && (await subject.images.hasSavedMemory()))
    throw refusal(`${guest} has saved memory, which would not match the reverted disks; start it first`);
  const sentences = [
    `${guest} returns to the snapshot ${name}, and loses everything that it has written since ${found.created_at}.`,
    "A disk that has grown since then returns to its former size.",
    ...(isActive ? ["It is shut down for that, and then started again."] : []),
  ];
  return {
    ...plan(sentences, (job) => promiseOf(revertNativeSnapshot(portsOf(job, volumes, name)))),
    needsStop: isActive,
  };
}

export async function recoverNativeTask(
  job: InterruptedTask,
  { kind, name }: SnapshotTask,
): Promise<"done" | "undone"> {
  const { volumes, stage } = readIntent(stagedIntent, job);
  if (kind === "delete-snapshot") return remove(job, volumes, name).then(() => "done");
  return promiseOf(
    (kind === "create-snapshot" ? recoverNativeSnapshot : recoverNativeRevert)(portsOf(job, volumes, name), stage),
  );
}

async function remove(job: RunningTask, images: readonly GuestVolume[], snapshot: string): Promise<void> {
  await forEachWith(job, images, snapshot, (storage, image) => storage.change("rm", image, snapshot));
}

async function forEachWith(
  { deps }: RunningTask,
  images: readonly GuestVolume[],
  snapshot: string,
  work: (storage: VolumeSnapshots, image: string) => Promise<void>,
) {
  for (const image of images)
    if ((await snapshotsOf(deps, image).list(image.name)).some(({ name }) => name === snapshot))
      await work(snapshotsOf(deps, image), image.name);
}

function portsOf(job: RunningTask, volumes: readonly GuestVolume[], snapshot: string): NativeSnapshotPorts {
  const { deps, guest, jobId, signal } = job;
  const [draft, aside] = [draftPrefix + jobId, (image: string) => `${image}.reverting-${jobId.slice(0, 8)}`];
  const each = (work: (storage: VolumeSnapshots, image: string) => Promise<unknown>) =>
    taskOf(async () => {
      for (const image of volumes) await work(snapshotsOf(deps, image), image.name);
    });
  return {
    save: (stage) => taskOf(() => job.save({ version: 1, volumes, stage })),
    capture: () =>
      taskOf(async () => {
        await using images = await openIfActive(deps, guest);
        const captures = volumes.map((image) => () => snapshotsOf(deps, image).change("create", image.name, draft));
        if (images !== undefined) await captureAll(job, images, captures);
        else for (const capture of captures) await capture();
        signal.throwIfAborted();
      }),
    release: () => taskOf(() => release(job)),
    publish: () =>
      taskOf(() =>
        forEachWith(job, volumes, draft, (storage, image) => storage.change("rename", image, draft, snapshot)),
      ),
    discard: () => taskOf(() => remove(job, volumes, draft)),
    setAside: () => each((storage, image) => storage.renameVolume(image, aside(image))),
    requireOff: () =>
      taskOf(async () => {
        signal.throwIfAborted();
        if (!isAtHome(deps, guest)) throw refusal(`${guest} was started meanwhile`);
      }),
    rollBack: () => each((storage, image) => storage.change("rollback", aside(image), snapshot)),
    putBack: () =>
      taskOf(async () => {
        for (const volume of volumes)
          if ((await deps.pools.volumes(volume.pool).list()).includes(aside(volume.name)))
            await snapshotsOf(deps, volume).renameVolume(aside(volume.name), volume.name);
      }),
  };
}
