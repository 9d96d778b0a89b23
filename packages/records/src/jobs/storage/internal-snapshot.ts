import type { Task } from "../../task.ts";
import { type JobFile, requireStorage } from "./job-files.ts";
import { requireGuest, type SnapshotPorts } from "./snapshot-ports.ts";

export interface InternalPorts extends SnapshotPorts {
  /** Resumes the guest if libvirt has paused it to save its memory. A restarted libvirtd does not. */
  resume(): Task;
  /** Whether libvirt lists the snapshot, and each of its images contains it. */
  isComplete(): Task<boolean>;
  /** Deletes the snapshot from an image, if it is there. */
  erase(path: string): Task;
  /** Deletes the snapshot's metadata, if there is any. */
  forget(): Task;
  markCurrent(): Task;
}

/**
 * Leaves an internal snapshot complete or removes all of it. libvirt lists a snapshot before the images have it and
 * until they have lost it, and it ignores an image from which it cannot delete one.
 */
export function* settleInternal(
  ports: InternalPorts,
  images: readonly JobFile[],
  after: "creation" | "deletion",
): Task<"done" | "undone"> {
  yield* requireGuest(ports);
  if (after === "creation") yield* ports.resume();
  yield* requireStorage(ports, images);
  const isComplete = yield* ports.isComplete();
  if (!isComplete) yield* eraseInternal(ports, images);
  else if (after === "creation") yield* ports.markCurrent();
  yield* ports.record();
  return isComplete === (after === "creation") ? "done" : "undone";
}

/** Deletes an internal snapshot from these images only, and then its metadata. */
export function* eraseInternal(ports: InternalPorts, images: readonly JobFile[]): Task {
  for (const { path } of images) yield* ports.erase(path);
  yield* ports.forget();
}
