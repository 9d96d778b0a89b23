/** Moves a disk to a pool, grows a volume, and restores a lost replica. */
import { setTimeout as delay } from "node:timers/promises";
import { versionHost } from "@berth/claims";
import {
  describeSource,
  disksByTarget,
  leftDisks,
  leftDisksElement,
  leftDisksNote,
  readDisk,
  sameSource,
  volumeName,
  volumeNameIn,
  writeInline,
  writtenDisks,
} from "@berth/domain-xml";
import { formatBytes, guestWord } from "@berth/model";
import {
  growthObstacle,
  type MovePorts,
  moveDisk,
  recoverMove,
  replicaToRestore,
} from "@berth/records/jobs/storage/volume-steps";
import { isPoolHost } from "@berth/runtime/config/pool";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { readIntent } from "./job-files.ts";
import { SnapshotGuest } from "./snapshot-guest.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  type PlannedTask,
  refusal,
  type TaskDependencies,
  type TaskOf,
} from "./task-context.ts";
import {
  copyOf,
  createAndFill,
  hostsSentence,
  isInPool,
  type NewVolume,
  requireRoom,
  seal,
} from "./volume-creation.ts";
import {
  awaitMirror,
  diskOf,
  endMirrors,
  type GuestVolume,
  ifActive,
  pause,
  placeOf,
  type RunningTask,
  resume,
  volumeOf,
  volumesIntent,
} from "./volume-guest.ts";

const catchUpPollMs = 20;

export async function moveToPool(
  subject: DiskGuest,
  { target, id, ...task }: TaskOf<"move-disk">,
): Promise<PlannedTask> {
  const { deps, guest, running, disks, next } = subject;
  const [pool, disk] = [await deps.pools.named(task.pool), disks.find((each) => each.target === target)];
  if (disk === undefined || isInPool(deps, disk, pool))
    return { sentences: [], intent: { version: 1, volumes: [] }, run: async () => {} };
  if (running === undefined)
    throw refusal(`disks move only while the guest runs; use \`berth start ${guestWord(guest)}\` first`);
  if (readDisk(disk.element)?.exclusive !== true || disk.element.attributes.get("device") === "lun")
    throw refusal(`the disk ${target} is shared with other guests or passed through, so it cannot move`);
  const later = disksByTarget(next).get(target);
  if (later === undefined || !sameSource(later, disk.element))
    throw refusal(`the disk ${target} changes at the next start; restart ${guest} first`);
  const old = volumeOf(deps, disk);
  const native = old?.pool.type === "rbd" ? await deps.pools.volumes(old.pool).snapshots(old.name) : [];
  if ((await running.snapshots()).length + native.length > 0)
    throw refusal(`the snapshots of ${guest} would stay behind; delete them first`);
  const volume = await copyOf(subject, disk, pool, volumeName(guest, target, id, true));
  await requireRoom(deps, [volume]);
  const hasCheckpoints = await running.hasCheckpoints();
  return {
    sentences: [
      `The disk ${target} moves to ${placeOf(deps, volume)}, and ${guest} pauses for a moment at the end. ${describeSource(disk.element)} is kept.`,
      "If the pool hangs or the fleet loses its quorum in that moment, the pause lasts until that is repaired.",
      ...hostsSentence(guest, pool),
      ...(hasCheckpoints ? ["Its backup checkpoints are deleted, so its next backup must be a full one."] : []),
    ],
    places: [placeOf(deps, volume)],
    xml: writeInline(diskOf(deps, volume)),
    intent: { version: 1, volumes: [volume] },
    async run(control) {
      if (hasCheckpoints) await running.forgetCheckpoints();
      await SnapshotGuest.run({ ...subject, ...control }, (guestNow) => moveDisk(movePorts(guestNow, volume)));
    },
  };
}

export async function recoverMovedDisk(subject: InterruptedTask): Promise<"done" | "undone"> {
  const [volume] = readIntent(volumesIntent, subject).volumes;
  if (volume === undefined) return "done";
  return SnapshotGuest.run(subject, (guestNow) =>
    recoverMove(movePorts(guestNow, { ...volume, bytes: 0, usedBytes: 0 })),
  );
}

function movePorts(subject: SnapshotGuest, volume: NewVolume): MovePorts {
  const { job } = subject;
  const { deps, guest } = job;
  return {
    mirror: () =>
      subject.withImages(async (images) => {
        deps.pools.filling.begin(volume.name);
        await createAndFill(job, [volume], async (filling) => {
          await images.mirrors.begin(volume.target, diskOf(deps, volume));
          await awaitMirror(images, volume, filling);
        });
        await seal(job, volume, true);
      }),
    endMirror: () => taskOf(() => endMirrors(job, [volume])),
    pause: () => taskOf(() => pause(job)),
    resume: () => taskOf(() => resume(job)),
    catchUp: (limitMs) =>
      subject.withImages(async (images) => {
        let fraction = 0;
        const onProgress = (now: number) => {
          fraction = now || 1;
        };
        for (const endMs = performance.now() + limitMs; ; await delay(catchUpPollMs)) {
          await awaitMirror(images, volume, { onProgress, signal: job.signal });
          if (fraction >= 1 || performance.now() > endMs) return fraction >= 1;
        }
      }),
    pivot: () =>
      subject.withImages(async (images) => {
        const { target } = volume;
        const definition = await images.definition();
        const source = describeSource(disksByTarget(definition).get(target) ?? definition);
        deps.pools.filling.switchTo(volume.name);
        await images.setNote(
          leftDisksNote,
          writeInline(leftDisksElement([...leftDisks(definition), { target, source }])),
        );
        await images.mirrors.end(target, true);
      }),
    usesNewVolume: () =>
      taskOf(async () => {
        if ((await promiseOf(subject.ports().locate())) === "elsewhere")
          throw refusal(`${guest} has to run or be stopped first`);
        const definition = await promiseOf(subject.withImages((images) => images.definition()));
        return writtenDisks(definition).some(({ source, backing }) =>
          [source.place, ...backing].includes(placeOf(deps, volume)),
        );
      }),
    record: () => taskOf(() => subject.record().then(() => deps.pools.filling.end(volume.name))),
    removeNewVolume: () => taskOf(() => deps.pools.volumes(volume.pool).remove(volume.name)),
  };
}

export async function growVolume(subject: DiskGuest, volume: GuestVolume, bytes: number): Promise<PlannedTask> {
  const { deps, running } = subject;
  const { target, pool, name } = volume;
  const size = await deps.pools.volumes(pool).size(name);
  if (bytes < size)
    throw refusal(
      `${target} has ${formatBytes(size)}, and no disk shrinks, because the data beyond the new size would be lost`,
    );
  const now = (await running?.capacityBytes(target)) ?? size;
  if (pool.type === "drbd" && bytes > size) {
    const obstacle = growthObstacle(subject.guest, await deps.pools.volumes(pool).surveyGrowth(name, bytes));
    if (obstacle !== undefined) throw refusal(`${target} cannot grow, because ${obstacle}`);
  }
  const sentence = `The disk ${target} grows from ${formatBytes(now)} to ${formatBytes(bytes)}. This applies now; grow its partition and file system in the guest.`;
  return {
    sentences: now === bytes ? [] : [sentence],
    intent: { version: 1, volumes: [volume] },
    run: (control) => grow({ ...subject, ...control }, volume, bytes),
  };
}

/** A growth that has begun is completed, because the two hosts of a DRBD volume must state the same size. */
export async function recoverVolumeGrowth(subject: InterruptedTask, { bytes }: TaskOf<"grow-disk">): Promise<"done"> {
  for (const volume of readIntent(volumesIntent, subject).volumes) await grow(subject, volume, bytes);
  return "done";
}

async function grow(job: RunningTask, { pool, name, target }: GuestVolume, bytes: number): Promise<void> {
  const volumes = job.deps.pools.volumes(pool);
  await volumes.grow(name, bytes);
  await ifActive(job, async (images) => images.resize(target, await volumes.size(name)));
}

export async function repairReplicas(deps: TaskDependencies, guest: string): Promise<PlannedTask> {
  const { pools, startCheck, home } = deps;
  const record = startCheck.recordOf(guest);
  const names = (record?.disks ?? []).flatMap(
    ({ source }) => (source.type === "block" && volumeNameIn(source.place)) || [],
  );
  const repairs: { sentence: string; run(): Promise<void> }[] = [];
  for (const { pool } of pools.declared.values()) {
    if (pool.type !== "drbd" || !isPoolHost(pool, home.self)) continue;
    const volumes = pools.volumes(pool);
    for (const name of (await volumes.list()).filter((each) => names.includes(each))) {
      const replicas = (await volumes.replicas(name)).map((each) => ({
        ...each,
        member: each.host,
        host: versionHost(each.host),
      }));
      const { target, source } =
        replicaToRestore(
          replicas,
          record?.replicas?.find(({ resource }) => resource === name),
        ) ?? {};
      const resource = source?.resource;
      if (target === undefined || resource === undefined) continue;
      const sentence = `The replica of ${name} on ${target.member} is ${target.hasData ? "attached again" : "created anew"}, and filled from ${source?.member}.`;
      repairs.push({ sentence, run: () => volumes.restore(target.member, resource) });
    }
  }
  return {
    sentences:
      repairs.length === 0 ? [`${guest} lacks no replica in a DRBD pool.`] : repairs.map(({ sentence }) => sentence),
    intent: { version: 1, volumes: [] },
    async run() {
      for (const repair of repairs) await repair.run();
    },
  };
}
