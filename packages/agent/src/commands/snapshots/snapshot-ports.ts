/** Connects the snapshot jobs of `@berth/records` to libvirt and to this host's storage. */
import { dirname } from "node:path";
import { isRecordCurrent, versionHost } from "@berth/claims";
import { describeSource, disksByTarget, isEncrypted } from "@berth/domain-xml";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import type { ExternalPorts } from "@berth/records/jobs/storage/external-snapshot";
import type { InternalPorts } from "@berth/records/jobs/storage/internal-snapshot";
import type { GuestProcess, RevertIntent, RevertPorts } from "@berth/records/jobs/storage/snapshot-revert";
import { reasonOf } from "@berth/runtime/agent-error";
import { imageFiles, snapshotFiles } from "@berth/storage";
import { taskOf } from "../../core/tasks.ts";
import { thaw, withFrozenFileSystems } from "../shared/freeze.ts";
import { beginPause, endPause } from "../shared/job-pause.ts";
import { inspect, recordAtHome, refusal } from "../shared/task-context.ts";
import type { SnapshotGuest } from "./snapshot-guest.ts";
import { findSnapshot, pathOf, SnapshotCheck, sealOf } from "./snapshot-integrity.ts";
import type { RevertDetails } from "./snapshot-intents.ts";

export function internalPorts(subject: SnapshotGuest, name: string): InternalPorts {
  const { deps, guest } = subject.job;
  return {
    ...subject.ports(),
    resume: () => taskOf(() => subject.resume("save", "snapshot")),
    isComplete: () =>
      subject.withImages(async (images) => {
        const snapshot = await findSnapshot({ deps, images }, name);
        const check = new SnapshotCheck({ deps, guest, images, isActive: await images.isActive() });
        return snapshot !== undefined && (await check.defectOf(snapshot)) === undefined;
      }),
    erase: (path) =>
      subject.withImages(async (images) => {
        if (await images.isActive()) return images.eraseSnapshot(path, name);
        if ((await inspect(deps, [path]))[0]?.status.is === "missing") return;
        const encrypted = [...disksByTarget(await images.definition()).values()].filter(isEncrypted);
        const needsKey = encrypted.some((disk) => pathOf(deps, describeSource(disk)) === path);
        if (needsKey || !(await snapshotFiles.isChangeable(path)))
          return subject.job.warn(`${path} may still contain the snapshot, because only the running guest can open it`);
        if ((await imageFiles.snapshotsIn(path)).some((each) => each.name === name))
          await snapshotFiles.deleteSnapshot(path, name);
      }),
    forget: () => subject.withImages((images) => forget(images, name)),
    markCurrent: () => subject.withImages((images) => images.markCurrent(name)),
  };
}

export function externalPorts(subject: SnapshotGuest, name: string): ExternalPorts {
  const { deps } = subject.job;
  const common = subject.ports();
  return {
    ...common,
    defineOn: (which, overlays) => subject.withImages((images) => images.overlays.defineOn(which, overlays)),
    switchTo: (overlays, files) =>
      subject.withImages((images) =>
        withFrozenFileSystems(images, common.warn, () => images.overlays.switchTo(overlays, files)),
      ),
    thaw: () => subject.withImages((images) => thaw(images, common.warn)),
    isWrittenByGuest: (path) => subject.withImages(async (images) => (await images.snapshotsIn(path)) !== undefined),
    describe: (overlays) =>
      subject.withImages(async (images) => {
        const listed = await images.snapshots();
        if (listed.some((each) => each.name === name)) return;
        const parent = listed.find(({ isCurrent }) => isCurrent)?.name;
        await images.overlays.describe({ name, parent, notes: await sealOf({ deps, images }, overlays) }, overlays);
      }),
  };
}

const originalMark = "revert";

export function revertPorts(subject: SnapshotGuest, name: string, stored: RevertIntent & RevertDetails): RevertPorts {
  const { job } = subject;
  const { deps, guest } = job;
  return {
    ...subject.ports(),
    save: (intent) => taskOf(() => job.save({ ...stored, ...intent })),
    createDirectory: ({ aside, base }) =>
      taskOf(async () => {
        await snapshotFiles.createDirectory(dirname(aside));
        // Full storage must show while the revert can still be undone.
        if (base !== undefined) await snapshotFiles.draftEmptyOverlay(aside, base);
      }),
    removeDirectory: ({ aside }) => taskOf(() => snapshotFiles.removeDirectory(dirname(aside))),
    rename: (from, to) => taskOf(() => snapshotFiles.move(from, to)),
    requireExclusive: (path) => taskOf(() => snapshotFiles.requireExclusive(path)),
    apply: ({ aside, base }) =>
      taskOf(async () => {
        job.signal.throwIfAborted();
        // libvirt 9 cannot revert to an external snapshot.
        if (base !== undefined) await snapshotFiles.overwriteWithDraft(aside);
        else {
          await imageFiles.removeBitmaps(aside);
          await snapshotFiles.applySnapshot(aside, name);
        }
        job.onProgress((stored.images.findIndex((each) => each.aside === aside) + 1) / stored.images.length);
      }),
    forgetCheckpoints: () => subject.withImages((images) => images.forgetCheckpoints()),
    restoreMetadata: () =>
      subject.withImages(async (images) => {
        const snapshot = stored.host === deps.home.self ? await findSnapshot({ deps, images }, name) : undefined;
        if (snapshot === undefined) throw refusal(`the snapshots of ${guest} are not on this host`);
        if (!snapshot.hasMemory && snapshot.overlays.length === 0) await images.restoreDefinition(name);
        await images.markCurrent(name);
        await recordAtHome(deps, guest);
      }),
    raiseBarrier: (path, { aside }) => taskOf(() => snapshotFiles.createBarrier(path, stored.barred, dirname(aside))),
    process: () => taskOf(() => processOf(subject, stored)),
    pause: () =>
      subject.withImages(async (images) => {
        await beginPause(subject);
        await images.mark(originalMark).set(true);
        await images.suspend();
      }),
    load: () =>
      subject.withImages(async (images) => {
        const { reverting } = deps.startCheck;
        if (stored.barrier !== undefined) reverting.set(guest, stored.barrier);
        await images.loadSnapshot(name).finally(() => reverting.delete(guest));
      }),
    resume: () =>
      taskOf(async () => {
        const images = await subject.activeImages();
        if (images === undefined) return;
        const isOriginal = await images.mark(originalMark).isSet();
        const hasPaused = isOriginal ? !stored.wasPaused : (await images.pauseReason()) === "from-snapshot";
        await endPause(subject, images, hasPaused);
        if (isOriginal) await images.mark(originalMark).set(false);
      }),
    setClock: () =>
      taskOf(async () => {
        const images = stored.host === deps.home.self ? await subject.activeImages() : undefined;
        try {
          await images?.setClock((await findSnapshot({ deps, images }, name))?.notes);
        } catch (error) {
          job.warn(`the clock of ${guest} shows the time of the snapshot until you set it: ${reasonOf(error)}`);
        }
      }),
  };
}

async function processOf(subject: SnapshotGuest, stored: RevertIntent & RevertDetails): Promise<GuestProcess> {
  const { deps, guest } = subject.job;
  const { host, epoch, barrier } = stored;
  const isFirstHost = host === deps.home.self;
  const images = isFirstHost ? await subject.activeImages() : undefined;
  const [record, view] = [deps.records.get(guest), deps.ownership.guest(guest)];
  if (await images?.mark(originalMark).isSet()) return "original";
  if (record !== undefined && record.host !== versionHost(host)) return "moved";
  // Without a barrier, the agent may have started the guest again after a failed revert.
  if (images !== undefined)
    return barrier !== undefined || (await images.pauseReason()) === "from-snapshot" ? "replaced" : "moved";
  if (!isRecordCurrent(record, view?.requiredRecord)) return "unknown";
  const claim = view?.claim;
  return isFirstHost || (claim !== undefined && claim.epoch >= epoch && claim.owner !== host) ? "ended" : "unknown";
}

export async function forget(images: GuestImages, name: string): Promise<void> {
  const isListed = (await images.snapshots()).some((each) => each.name === name);
  if (isListed) await images.deleteSnapshot(name, { metadataOnly: true });
}
