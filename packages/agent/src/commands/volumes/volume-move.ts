/** Moves a disk to a pool. */

import { setTimeout as delay } from "node:timers/promises";
import {
  describeSource,
  disksByTarget,
  leftDisks,
  leftDisksElement,
  leftDisksNote,
  type NewCache,
  parseXml,
  readDisk,
  sameSource,
  volumeName,
  withCache,
  withImageOf,
  writeInline,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import {
  type MovePorts,
  moveDisk,
  moveStoppedDisk,
  recoverMove,
  recoverStoppedMove,
  type StoppedMovePorts,
} from "@berth/records/jobs/storage/volume-steps";
import { hasRunOn } from "@berth/records/start/outdated-copy";
import { chainOf } from "@berth/records/written-disks";
import { watchWrites } from "@berth/storage";
import * as z from "zod";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { lastEpoch } from "../delete/delete-disks.ts";
import { readIntent } from "../shared/job-files.ts";
import {
  type DiskGuest,
  type InterruptedTask,
  isAtHome,
  openImages,
  type PlannedTask,
  readTaskDisks,
  refusal,
  type TaskOf,
} from "../shared/task-context.ts";
import { SnapshotGuest } from "../snapshots/snapshot-guest.ts";
import {
  beginMirror,
  copyDisksTo,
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
  pause,
  placeOf,
  resume,
  volumeOf,
  volumesIntent,
} from "./volume-guest.ts";

/** The move of a guest that is off also stores the old `<disk>`, and the epoch of the guest's last run. */
const stoppedMove = z.object({ disk: z.string(), epoch: z.int(), hasSwitched: z.boolean() });
const moveIntent = volumesIntent.extend({ stopped: stoppedMove.optional() });

const catchUpPollMs = 20;

export async function moveToPool(
  subject: DiskGuest,
  { target, id, ...task }: TaskOf<"move-disk">,
): Promise<PlannedTask> {
  const { deps, guest, running, disks, next } = subject;
  const [pool, present] = [await deps.pools.named(task.pool), disks.find((each) => each.target === target)];
  const disk = present ?? (await readTaskDisks(deps, next)).find((each) => each.target === target);
  if (disk === undefined) return noMove(`The disk ${target} does not move, because ${guest} will not write to it.`);
  if (isInPool(deps, disk, pool)) return noMove();
  // Only policy names the disks of such a guest, so a first start during the move could use the old one.
  if (running === undefined && deps.startCheck.recordOf(guest) === undefined)
    throw refusal(
      `${guest} has never run; copy it with \`berth clone ${guestWord(guest)} NAME --down --pool ${task.pool}\``,
    );
  if (readDisk(disk.element)?.exclusive !== true || disk.element.attributes.get("device") === "lun")
    throw refusal(`the disk ${target} is shared with other guests or passed through, so it cannot move`);
  await using stopped = running ? undefined : await openImages(deps, guest);
  const images = running ?? (stopped as GuestImages);
  const other = disksByTarget(running ? next : await images.definition()).get(target);
  if (present === undefined || other === undefined || !sameSource(other, disk.element))
    throw refusal(`the disk ${target} changes at the next start; ${running ? "restart" : "start"} ${guest} first`);
  if (await stopped?.hasSavedMemory())
    throw refusal(`${guest} has saved memory, which names its old disks; start it first`);
  const old = volumeOf(deps, disk);
  const native = (old && (await deps.pools.volumes(old.pool).snapshots?.list(old.name))) ?? [];
  if ((await images.snapshots()).length + native.length > 0)
    throw refusal(`the snapshots of ${guest} would stay behind; delete them first`);
  const volume = await copyOf(subject, disk, pool, volumeName(guest, target, id, true));
  await requireRoom(deps, [volume]);
  const hasCheckpoints = await images.hasCheckpoints();
  const moves = `The disk ${target} moves to ${placeOf(deps, volume)}`;
  const state = { disk: writeInline(other), epoch: lastEpoch(deps, guest), hasSwitched: false };
  return {
    sentences: [
      `${moves}${running ? `, and ${guest} pauses for a moment at the end` : ""}. ${describeSource(disk.element)} is kept.`,
      ...(running
        ? ["If the pool hangs or the fleet loses its quorum in that moment, the pause lasts until that is repaired."]
        : []),
      ...hostsSentence(deps, guest, pool),
      ...(hasCheckpoints ? ["Its backup checkpoints are deleted, so its next backup must be a full one."] : []),
    ],
    places: [placeOf(deps, volume)],
    xml: writeInline(diskOf(deps, volume)),
    intent: { version: 1, volumes: [volume], ...(!running && { stopped: state }) },
    run: (control) =>
      SnapshotGuest.run({ ...subject, ...control }, function* (guestNow) {
        if (hasCheckpoints) yield* guestNow.withImages((each) => each.forgetCheckpoints());
        const copy = () => taskOf(() => copyDisksTo(subject, guestNow.job, [volume]));
        yield* running
          ? moveDisk(movePorts(guestNow, volume))
          : moveStoppedDisk({ ...stoppedPorts(guestNow, volume, state, task.cache), copy });
        if (running) yield* guestNow.withImages((each) => setCache(each, target, task.cache));
      }),
  };
}

function noMove(...sentences: string[]): PlannedTask {
  return { sentences, intent: { version: 1, volumes: [] }, run: async () => {} };
}

export async function recoverMovedDisk(
  subject: InterruptedTask,
  { cache }: TaskOf<"move-disk">,
): Promise<"done" | "undone" | { kept: string }> {
  const { volumes, stopped } = readIntent(moveIntent, subject);
  const [volume] = volumes;
  if (volume === undefined) return "done";
  if (stopped === undefined)
    return SnapshotGuest.run(subject, function* (guestNow) {
      const result = yield* recoverMove(movePorts(guestNow, { ...volume, bytes: 0, usedBytes: 0, owner: {} }));
      if (result === "done") yield* guestNow.withImages((images) => setCache(images, volume.target, cache));
      return result;
    });
  const result = await SnapshotGuest.run(subject, (guestNow) =>
    recoverStoppedMove(stoppedPorts(guestNow, volume, stopped), stopped.hasSwitched),
  );
  if (result !== "unknown") return result;
  const [old, moved] = [describeSource(elementOf(stopped.disk)), placeOf(subject.deps, volume)];
  return {
    kept: `${subject.guest} has run during the move, probably on ${old}, and stays off; return to that disk with \`virsh edit\`, or start it on ${moved} with \`berth accept-data ${guestWord(subject.guest)}\``,
  };
}

function elementOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw refusal("the job's description of the old disk is damaged");
  return parse.root;
}

/** The note keeps a rollback of the policy from returning the guest to the old disk. */
async function noteLeftDisk(
  images: GuestImages,
  target: string,
  copy?: { place: string; epoch: number },
): Promise<void> {
  const definition = await images.definition();
  const source = describeSource(disksByTarget(definition).get(target) ?? definition);
  await images.setNote(
    leftDisksNote,
    writeInline(leftDisksElement([...leftDisks(definition), { target, source, copy }])),
  );
}

async function confirmCopy(images: GuestImages, place: string): Promise<void> {
  const disks = leftDisks(await images.definition({ inactive: true }));
  const confirmed = disks.map((disk) => (disk.copy?.place === place ? { ...disk, copy: undefined } : disk));
  if (disks.some(({ copy }) => copy?.place === place))
    await images.setNote(leftDisksNote, writeInline(leftDisksElement(confirmed)));
}

/** QEMU keeps the cache mode of a running guest's disk, so the mode applies from the next start. */
async function setCache(images: GuestImages, target: string, cache: NewCache): Promise<void> {
  const disk = disksByTarget(await images.definition({ inactive: true })).get(target);
  if (disk !== undefined && withCache(disk, cache) !== disk)
    await images.redefineDisk(target, (each) => withCache(each, cache));
}

function hasVolume(definition: XmlElement, place: string): boolean {
  return writtenDisks(definition).some((disk) => chainOf(disk).includes(place));
}

async function requireHere(subject: SnapshotGuest): Promise<void> {
  if ((await promiseOf(subject.ports().locate())) === "elsewhere")
    throw refusal(`${subject.job.guest} has to run or be stopped first`);
}

function stoppedPorts(
  subject: SnapshotGuest,
  volume: GuestVolume,
  state: z.infer<typeof stoppedMove>,
  cache?: NewCache,
): Omit<StoppedMovePorts, "copy"> {
  const { job } = subject;
  const { deps, guest } = job;
  const place = placeOf(deps, volume);
  return {
    requireOff: () =>
      subject.withImages(async (images) => {
        const isActive = await images.isActive();
        if (
          isActive ||
          !isAtHome(deps, guest) ||
          deps.ownership.guest(guest)?.owned ||
          lastEpoch(deps, guest) > state.epoch
        )
          throw refusal(`${guest} was started meanwhile`);
      }),
    define: (which) =>
      subject.withImages(async (images) => {
        if (which === "new") await noteLeftDisk(images, volume.target, { place, epoch: state.epoch });
        const image = which === "new" ? diskOf(deps, volume) : elementOf(state.disk);
        await images.redefineDisk(volume.target, (disk) => withCache(withImageOf(disk, image), cache));
      }),
    confirm: () => subject.withImages((images) => confirmCopy(images, place)),
    saveSwitch: () =>
      taskOf(() => job.save({ version: 1, volumes: [volume], stopped: { ...state, hasSwitched: true } })),
    *usesNewVolume() {
      yield* taskOf(() => requireHere(subject));
      return yield* subject.withImages(async (images) => ({
        now: (await images.isActive()) ? hasVolume(await images.definition(), place) : undefined,
        next: hasVolume(await images.definition({ inactive: true }), place),
      }));
    },
    hasRun: () => lastEpoch(deps, guest) > state.epoch,
    hasRunOnNewVolume() {
      const record = deps.records.get(guest);
      return record !== undefined && hasRunOn(record, place);
    },
    // No claim names the record of a guest that is off, so another host could otherwise start it on the old disk.
    record: () =>
      taskOf(async () => {
        await subject.record();
        await subject.until("the other hosts have not got the guest's record", async () => {
          const record = deps.records.get(guest);
          return record !== undefined && deps.pools.records.hasSpread(guest, record);
        });
      }),
    removeNewVolume: () => taskOf(() => deps.pools.volumes(volume.pool).remove(volume.name)),
  };
}

function movePorts(subject: SnapshotGuest, volume: NewVolume): MovePorts {
  const { job } = subject;
  const { deps } = job;
  return {
    mirror: () =>
      subject.withImages(async (images) => {
        deps.pools.filling.begin(volume.name);
        await createAndFill(job, [volume], async (filling) => {
          // QEMU checks its own flushes, but makes none for a disk with `cache='unsafe'`.
          await using to = await deps.pools.volumes(volume.pool).open(volume.name);
          using watch = to.path.startsWith("/") ? await watchWrites(to.path, filling) : undefined;
          await beginMirror(deps, images, volume);
          await awaitMirror(images, volume, filling);
          await watch?.flush();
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
        deps.pools.filling.switchTo(volume.name);
        await noteLeftDisk(images, volume.target);
        await images.mirrors.end(volume.target, true);
      }),
    usesNewVolume: () =>
      taskOf(async () => {
        await requireHere(subject);
        return hasVolume(await promiseOf(subject.withImages((images) => images.definition())), placeOf(deps, volume));
      }),
    record: () => taskOf(() => subject.record().then(() => deps.pools.filling.end(volume.name))),
    removeNewVolume: () => taskOf(() => deps.pools.volumes(volume.pool).remove(volume.name)),
  };
}
