/**
 * Deletes an external snapshot by committing each overlay into its base. A commit can be repeated, because the overlay
 * hides whatever it has copied. libvirt's own deletion cannot continue once it has finished one of several disks.
 *
 * QEMU merges for a running guest, and qemu-img for a stopped one. qemu-img works on the overlay in a directory of the
 * job, so that no host can start the guest meanwhile, even on storage without locks.
 *
 * QEMU drops a lower image without checking that its data has reached the base (block/commit.c). That overlay therefore
 * stays until it has been compared with the base, and the guest returns to it if they differ.
 */
import { Refusal } from "../../refusal.ts";
import { attempt, type Task } from "../../task.ts";
import { requireStorage, versionAt } from "./job-files.ts";
import { type JobOverlay, type OverlayPorts, type Recovered, requireGuest } from "./snapshot-ports.ts";

/** Stored, so its field names are fixed. */
export interface MergeIntent {
  readonly overlays: readonly JobOverlay[];
  /** A base may have changed, so the snapshot is lost. */
  readonly hasBegun: boolean;
  /** The overlays that may have been deleted after a complete commit. */
  readonly released: readonly string[];
  /** The overlay that QEMU has dropped, although its base lacks some of its data. */
  readonly incomplete?: string | undefined;
}

export interface MergePorts extends OverlayPorts {
  save(intent: MergeIntent): Task;
  /** Marks the snapshot as unusable, or restores its earlier notes. */
  mark(isMerging: boolean): Task;
  /** Whether the state record makes the guest's next start depend on the image. */
  isRecorded(path: string): boolean;
  isCommitting(overlay: JobOverlay): Task<boolean>;
  beginCommit(overlay: JobOverlay, isTop: boolean): Task;
  /** Waits until the commit of a top image is ready for its pivot, or until the commit has ended or failed. */
  awaitCommit(overlay: JobOverlay): Task<"ready" | "ended">;
  /** Returns false if a write to the base has failed since this host began the commit. */
  flushBase(overlay: JobOverlay): Task<boolean>;
  /** Whether the storage of the base has all data of the overlay. */
  isInBase(overlay: JobOverlay): Task<boolean>;
  abortCommit(overlay: JobOverlay): Task;
  /** Puts the overlay back into the chain of the guest's next start. */
  defineWith(overlay: JobOverlay): Task;
  /** Ends the guest's process, which the fleet then starts again. */
  endProcess(): Task;
  /** Switches the guest to the base, and waits until libvirt has deleted the overlay. */
  pivot(overlay: JobOverlay): Task;
  /** Moves the overlay into the job's directory. Fails if a process has it open. */
  setAside(overlay: JobOverlay): Task;
  /** Ends the tools of an interrupted run, and returns an overlay that was set aside to its path. */
  putBack(overlay: JobOverlay): Task;
  /** Commits the overlay that is set aside, durably, and leaves it unchanged. */
  commitAside(overlay: JobOverlay): Task;
  /** Fails unless the overlay is still set aside. @param above the next image of the chain, which is put on the base */
  removeAside(overlay: JobOverlay, above: string | undefined): Task;
  defineWithout(overlay: JobOverlay): Task;
  /** Deletes the snapshot's metadata, if there is any, and seals the snapshots whose data is now in its images. */
  forget(): Task;
}

export function* mergeSnapshot(ports: MergePorts, planned: MergeIntent): Task {
  yield* ports.mark(true);
  yield* ports.record();
  ports.checkCancelled();
  const intent = { ...planned, hasBegun: true };
  const before = yield* baseTimes(ports, intent);
  yield* ports.save(intent);
  const outcome = yield* attempt(finish(ports, intent));
  if (outcome.ok) return;
  // A merge that QEMU refuses, as for a base that it may not write, must not cost the snapshot.
  const untouched = yield* attempt(isUntouched(ports, intent, before));
  if (untouched.ok && untouched.value) yield* ports.save(planned);
  throw outcome.error;
}

export function* recoverMerge(ports: MergePorts, intent: MergeIntent): Task<Recovered> {
  if (!intent.hasBegun) {
    yield* requireGuest(ports);
    yield* ports.mark(false);
    yield* ports.record();
    return "undone";
  }
  const dropped = intent.overlays.find(({ path }) => path === intent.incomplete);
  if (dropped !== undefined) return yield* returnTo(ports, dropped);
  yield* requireStorage(ports, intent.overlays);
  for (const overlay of intent.overlays) yield* ports.putBack(overlay);
  if ((yield* ports.locate()) !== "running") yield* replaceDeleted(ports, intent);
  yield* finish(ports, intent);
  return "done";
}

/** The guest's process may read old data from the base, so it must not continue. */
function* returnTo(ports: MergePorts, overlay: JobOverlay): Task<Recovered> {
  const isRunning = (yield* requireGuest(ports)) === "running";
  if ((yield* depthOf(ports, overlay)) < 0) {
    yield* ports.defineWith(overlay);
    yield* ports.record();
    if (isRunning) yield* ports.endProcess();
  }
  return {
    kept: `${notMerged(overlay)}. The guest was restarted with that overlay, and has all its data; then delete the snapshot again`,
  };
}

function notMerged({ path, base }: JobOverlay): string {
  return `QEMU could not merge ${path} into ${base}; check that its storage works and has free space`;
}

/** Lets the guest start if its host died between a commit and its record. An empty overlay reads the same as its base. */
function* replaceDeleted(ports: MergePorts, { overlays, released }: MergeIntent): Task {
  for (const overlay of overlays) {
    const { path } = overlay;
    if (!released.includes(path) || !ports.isRecorded(path) || (yield* versionAt(ports, path)) !== undefined) continue;
    if (!(yield* ports.createOverlay(overlay)))
      throw new Refusal(`create ${path} as an empty overlay on ${overlay.base}, with \`qemu-img create\``);
  }
}

function* finish(ports: MergePorts, intent: MergeIntent): Task {
  const isRunning = (yield* requireGuest(ports)) === "running";
  const released = new Set(intent.released);
  const release = (path: string) => ports.save({ ...intent, released: [...released.add(path)] });
  for (const overlay of intent.overlays) {
    const { path } = overlay;
    const depth = yield* depthOf(ports, overlay);
    // A failover during this commit must not need an overlay that an earlier one has deleted.
    if (depth >= 0) yield* ports.record();
    if (depth >= 0) yield* (isRunning ? mergeRunning : mergeStopped)(ports, overlay, () => release(path));
    if (!released.has(path) || !(yield* isDroppedEarly(ports, overlay))) continue;
    released.delete(path);
    yield* ports.save({ ...intent, released: [...released], incomplete: path });
    throw new Refusal(notMerged(overlay));
  }
  yield* ports.forget();
  yield* ports.record();
  const chains = yield* ports.chains();
  for (const overlay of intent.overlays) {
    yield* ports.removeDraft(overlay);
    // A disk that was detached meanwhile may not have been merged.
    if (released.has(overlay.path) && chains.get(overlay.target)?.includes(overlay.base) === true)
      yield* ports.remove([overlay.path]);
  }
}

function* mergeRunning(ports: MergePorts, overlay: JobOverlay, release: () => Task): Task {
  const isTop = (yield* depthOf(ports, overlay)) === 0;
  // The commit of a lower image ends without a pivot.
  if (!isTop) yield* release();
  if (!(yield* ports.isCommitting(overlay))) yield* ports.beginCommit(overlay, isTop);
  if ((yield* ports.awaitCommit(overlay)) === "ready") {
    const isDurable = yield* ports.flushBase(overlay);
    if (isDurable) yield* release();
    yield* isDurable ? ports.pivot(overlay) : ports.abortCommit(overlay);
  }
  // After one failed flush through the page cache, a QEMU process fails every flush of that file (block/file-posix.c).
  if ((yield* depthOf(ports, overlay)) >= 0)
    throw new Refusal(`${notMerged(overlay)}. If it does, stop the guest, and the job finishes the merge`);
}

/** Whether a lower overlay has left the guest's chain before all of its data was in the base. */
function* isDroppedEarly(ports: MergePorts, overlay: JobOverlay): Task<boolean> {
  const isBelowTop = (yield* depthOf(ports, { ...overlay, path: overlay.base })) > 0;
  if (!isBelowTop || (yield* versionAt(ports, overlay.path)) === undefined) return false;
  return !(yield* ports.flushBase(overlay)) || !(yield* ports.isInBase(overlay));
}

function* mergeStopped(ports: MergePorts, overlay: JobOverlay, release: () => Task): Task {
  const chain = (yield* ports.chains()).get(overlay.target) ?? [];
  try {
    yield* ports.setAside(overlay);
    if ((yield* ports.locate()) !== "stopped") throw new Refusal("the guest has been started meanwhile");
    yield* ports.commitAside(overlay);
    yield* release();
    yield* ports.removeAside(overlay, chain[chain.indexOf(overlay.path) - 1]);
  } catch (error) {
    // The guest can start while the job waits.
    yield* ports.putBack(overlay);
    throw error;
  }
  yield* ports.defineWithout(overlay);
}

/** Negative if the disk does not use the overlay. */
function* depthOf(ports: MergePorts, { target, path }: JobOverlay): Task<number> {
  return ((yield* ports.chains()).get(target) ?? []).indexOf(path);
}

function* isUntouched(ports: MergePorts, intent: MergeIntent, before: string): Task<boolean> {
  for (const overlay of intent.overlays) {
    if ((yield* versionAt(ports, overlay.path)) === undefined) return false;
    if ((yield* ports.isCommitting(overlay)) || (yield* depthOf(ports, overlay)) < 0) return false;
  }
  return before === (yield* baseTimes(ports, intent));
}

function* baseTimes(ports: MergePorts, { overlays }: MergeIntent): Task<string> {
  const times = [];
  for (const { base } of overlays) times.push((yield* ports.inspect(base)).stamp?.modifiedMs);
  return times.join();
}
