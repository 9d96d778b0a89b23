/**
 * Deletes an external snapshot by committing each overlay into its base. A commit can be repeated, because the overlay
 * hides whatever it has copied. libvirt's own deletion cannot continue once it has finished one of several disks.
 *
 * QEMU merges for a running guest, and qemu-img for a stopped one. qemu-img works on the overlay in a directory of the
 * job, so that no host can start the guest meanwhile, even on storage without locks.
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
  yield* requireStorage(ports, intent.overlays);
  for (const overlay of intent.overlays) yield* ports.putBack(overlay);
  if ((yield* ports.locate()) !== "running") yield* replaceDeleted(ports, intent);
  yield* finish(ports, intent);
  return "done";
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
    const { path, base } = overlay;
    const depth = yield* depthOf(ports, overlay);
    if (depth < 0) continue;
    // A failover during this commit must not need an overlay that an earlier one has deleted.
    yield* ports.record();
    if (!isRunning) {
      yield* mergeStopped(ports, overlay, () => release(path));
      continue;
    }
    // The commit of a lower image ends without a pivot.
    if (depth > 0) yield* release(path);
    if (!(yield* ports.isCommitting(overlay))) yield* ports.beginCommit(overlay, depth === 0);
    if ((yield* ports.awaitCommit(overlay)) === "ready") {
      yield* release(path);
      yield* ports.pivot(overlay);
    }
    if ((yield* depthOf(ports, overlay)) >= 0)
      throw new Refusal(`QEMU could not merge ${path} into ${base}; check that its storage works and has free space`);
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
