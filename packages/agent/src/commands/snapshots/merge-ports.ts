/** Connects the deletion of an external snapshot in `@berth/records` to libvirt and to this host's storage. */
import { basename, dirname } from "node:path";
import { backingChain, describeSource, disksByTarget, type XmlElement } from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { guestWord } from "@berth/model";
import type { MergeIntent, MergePorts } from "@berth/records/jobs/storage/snapshot-merge";
import type { JobOverlay } from "@berth/records/jobs/storage/snapshot-ports";
import { chainOf, disksOf } from "@berth/records/written-disks";
import {
  endToolsOn,
  imageFiles,
  isMergedInto,
  snapshotFiles,
  statedImage,
  WriteFailure,
  type WriteWatch,
  watchWrites,
} from "@berth/storage";
import { taskOf } from "../../core/tasks.ts";
import { inspect, refusal, type TaskDependencies } from "../shared/task-context.ts";
import { jobDirectory, type SnapshotGuest } from "./snapshot-guest.ts";
import { findSnapshot, pathOf, sealOf } from "./snapshot-integrity.ts";
import type { MergeDetails } from "./snapshot-intents.ts";
import { forget } from "./snapshot-ports.ts";

export function deniedCommit(guest: string, base: string): Error {
  return refusal(
    `libvirt's AppArmor profile keeps QEMU from writing to ${base}, so the images can be merged only while ${guest} is off; run \`berth stop ${guestWord(guest)}\``,
  );
}

/** Describes an overlay's base as the guest's definition states it. The headers count only below what it states. */
export function baseImage(
  deps: TaskDependencies,
  disk: XmlElement | undefined,
  { base, baseFormat }: Pick<JobOverlay, "base" | "baseFormat">,
): imageFiles.ImageFile {
  const stated = disk && backingChain(disk).find((image) => pathOf(deps, describeSource(image)) === base);
  return stated ? statedImage(stated, deps.policy.resolveVolume) : { path: base, format: baseFormat };
}

export function mergePorts(subject: SnapshotGuest, name: string, stored: MergeIntent & MergeDetails): MergePorts {
  const { job } = subject;
  const { deps, guest } = job;
  const { overlays, notes, children } = stored;
  const asideOf = ({ path }: JobOverlay) => `${jobDirectory(path, job.jobId)}/${basename(path)}.merging`;
  const baseOf = async (overlay: JobOverlay, images: GuestImages) =>
    baseImage(deps, disksByTarget(await images.definition()).get(overlay.target), overlay);
  const watches = new Map<string, WriteWatch>();
  // Under `root_squash` the agent may not read the base. QEMU's own check of a top image then remains.
  const watchBase = async (base: string) => {
    const watch = await watchWrites(base, { signal: job.signal }).catch(() => undefined);
    if (watch !== undefined) watches.set(base, subject.resources.use(watch));
    return watch;
  };
  const progressOf = (overlay: JobOverlay) => (fraction: number) =>
    job.onProgress((overlays.indexOf(overlay) + fraction) / overlays.length);
  const committing = (commit: (images: GuestImages) => Promise<void>) =>
    subject.withImages(async (images) => {
      deps.recorder.aboutToCommit.add(guest);
      try {
        await subject.record();
        await commit(images);
      } finally {
        deps.recorder.aboutToCommit.delete(guest);
        deps.recorder.machine.request(guest);
      }
    });
  return {
    ...subject.ports(),
    save: (intent) => taskOf(() => job.save({ ...stored, ...intent })),
    mark: (isMerging) =>
      subject.withImages(async (images) => {
        if ((await findSnapshot({ deps, images }, name)) !== undefined)
          await images.annotate(name, isMerging ? { ...notes, isMerging } : notes);
      }),
    isRecorded(path) {
      const record = deps.records.get(guest);
      const disks = record === undefined ? [] : [...record.disks, ...disksOf(record.xml)];
      return disks.some((disk) => chainOf(disk).includes(path));
    },
    isCommitting: (overlay) => subject.withImages((images) => images.overlays.isCommitting(overlay)),
    beginCommit: (overlay, isTop) =>
      committing(async (images) => {
        if (await images.overlays.isCommitDenied(overlay)) throw deniedCommit(guest, overlay.base);
        await watchBase(overlay.base);
        await images.overlays.beginCommit(overlay, isTop);
      }),
    flushBase: ({ base }) =>
      taskOf(async () => {
        try {
          // After a restart of the agent, a new descriptor still gets a failure that no flush has seen.
          await (watches.get(base) ?? (await watchBase(base)))?.flush();
          return true;
        } catch (error) {
          if (error instanceof WriteFailure) return false;
          throw error;
        }
      }),
    isInBase: (overlay) =>
      subject.withImages(async (images) => isMergedInto(await baseOf(overlay, images), overlay.path, job.signal)),
    abortCommit: ({ target }) => subject.withImages((images) => images.mirrors.end(target)),
    defineWith: (overlay) => subject.withImages((images) => images.overlays.defineWith(overlay)),
    endProcess: () => subject.withImages((images) => images.destroy()),
    awaitCommit: (overlay) =>
      subject.withImages((images) => images.overlays.awaitCommit(overlay, progressOf(overlay), job.signal)),
    setAside: (overlay) =>
      taskOf(async () => {
        await snapshotFiles.createDirectory(dirname(asideOf(overlay)));
        await snapshotFiles.move(overlay.path, asideOf(overlay));
        await snapshotFiles.requireExclusive(asideOf(overlay));
      }),
    putBack: (overlay) =>
      taskOf(async () => {
        const aside = asideOf(overlay);
        if ((await inspect(deps, [aside]))[0]?.status.is === "present") {
          await endToolsOn(aside);
          await snapshotFiles.move(aside, overlay.path);
        }
        await snapshotFiles.removeDirectory(dirname(aside));
      }),
    commitAside: (overlay) =>
      committing(async (images) => {
        // qemu-img does not merge the bitmaps of incremental backups.
        await images.forgetCheckpoints();
        await imageFiles.commit(asideOf(overlay), await baseOf(overlay, images), progressOf(overlay), job.signal);
      }),
    removeAside: (overlay, above) =>
      taskOf(async () => {
        if (above !== undefined) await imageFiles.rebase(above, { path: overlay.base, format: overlay.baseFormat });
        await snapshotFiles.removeWithDirectory(asideOf(overlay));
      }),
    defineWithout: (overlay) => subject.withImages((images) => images.overlays.defineWithout(overlay)),
    pivot: (overlay) => subject.withImages((images) => images.overlays.pivot(overlay)),
    forget: () =>
      subject.withImages(async (images) => {
        await forget(images, name);
        for (const each of children) {
          const child = await findSnapshot({ deps, images }, each);
          if (child !== undefined) await images.annotate(each, await sealOf({ deps, images }, child.overlays));
        }
      }),
  };
}
