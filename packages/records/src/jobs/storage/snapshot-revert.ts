/**
 * Reverts all disks of a guest or none. While they may disagree, the storage itself keeps every release from starting
 * the guest, which also shows that the guest has not run since.
 *
 * A stopped guest's images are moved into directories of the job, and are reverted there. A revert with memory needs
 * the images at their paths, so it places a barrier beside the first: a newer overlay (`start/chain-check.ts`). Both
 * steps need the job's directories, so a host that has lost the job cannot take them after another has cleaned up.
 */
import { Refusal } from "../../refusal.ts";
import { attempt, type Task } from "../../task.ts";
import { compareFiles, type JobFile, requireStorage, versionAt } from "./job-files.ts";
import type { Recovered, SnapshotPorts } from "./snapshot-ports.ts";

/** Stored, so its field names are fixed. */
export interface RevertedImage extends JobFile {
  /** The image's path during the revert, in a directory of its own. */
  readonly aside: string;
  /** Set for an overlay, which is emptied. Otherwise the image contains the snapshot. */
  readonly base?: { readonly path: string; readonly format: string } | undefined;
}

/** Stored, so its field names are fixed. */
export interface RevertIntent {
  /** No data has changed while `planned`. QEMU reverts the images while `loading`, and qemu-img while `applying`. */
  readonly phase: "planned" | "loading" | "applying" | "applied";
  readonly images: readonly RevertedImage[];
  readonly hasMemory: boolean;
  /** Undefined if only QEMU can open the images, so that no host could finish a revert with memory. */
  readonly barrier?: string | undefined;
  /** qemu-img lacks the key. */
  readonly isEncrypted: boolean;
}

/**
 * The guest's process. `original` and `replaced` are on this host, before and after libvirt's revert. `ended`: the
 * job's first host can never continue the guest. `moved`: another host has run it since.
 */
export type GuestProcess = "original" | "replaced" | "ended" | "moved" | "unknown";

export interface RevertPorts extends Omit<SnapshotPorts, "locate"> {
  save(intent: RevertIntent): Task;
  createDirectory(image: RevertedImage): Task;
  /** Fails if the image is still in it. */
  removeDirectory(image: RevertedImage): Task;
  /** Durable. Fails if the new name is taken. */
  rename(from: string, to: string): Task;
  /** Fails if a process has the image open, or if the agent may not write it. */
  requireExclusive(path: string): Task;
  /** Reverts the image at `aside`, durably. Can be repeated. */
  apply(image: RevertedImage): Task;
  /** A checkpoint's bitmap would miss what the revert changes. */
  forgetCheckpoints(): Task;
  /** Makes the snapshot current, and restores its definition. Fails unless this host has the guest's newest state. */
  restoreMetadata(): Task;
  /** Needs the image's directory. */
  raiseBarrier(path: string, image: RevertedImage): Task;
  /** Also waits for the end of any call that an interrupted run has left in libvirt. */
  process(): Task<GuestProcess>;
  /** Marks the guest's process as the original, and pauses it. */
  pause(): Task;
  /** Has libvirt replace the guest's process with a paused one that has loaded the snapshot. */
  load(): Task;
  /** Ends the pause of `pause` or `load`, if the guest is on this host. */
  resume(): Task;
  setClock(): Task;
}

export function* revertStopped(ports: RevertPorts, intent: RevertIntent): Task {
  yield* prepare(ports, intent);
  yield* moveAside(ports, intent);
  const moved = intent.images.map((image) => ({ ...image, path: image.aside }));
  if ((yield* compareFiles(ports, moved)).changed.length > 0)
    throw new Refusal("the guest's disks were written meanwhile; repeat the command");
  ports.checkCancelled();
  yield* ports.forgetCheckpoints();
  yield* ports.record();
  yield* ports.save({ ...intent, phase: "applying" });
  yield* ports.restoreMetadata();
  yield* apply(ports, intent);
}

export function* revertRunning(ports: RevertPorts, intent: RevertIntent): Task {
  if (intent.barrier !== undefined) {
    yield* prepare(ports, intent);
    yield* ports.raiseBarrier(intent.barrier, intent.images[0] as RevertedImage);
  }
  ports.checkCancelled();
  yield* ports.forgetCheckpoints();
  yield* ports.record();
  yield* ports.pause();
  yield* ports.save({ ...intent, phase: "loading" });
  yield* ports.load();
  yield* endLoading(ports, intent);
}

export function* recoverRevert(ports: RevertPorts, intent: RevertIntent): Task<Recovered> {
  yield* requireStorage(ports, intent.images);
  switch (intent.phase) {
    case "loading":
      return yield* recoverLoading(ports, intent);
    case "applying":
      return yield* recoverApplying(ports, intent);
    default:
      return yield* conclude(ports, intent, intent.phase);
  }
}

function* recoverLoading(ports: RevertPorts, intent: RevertIntent): Task<Recovered> {
  const { barrier, isEncrypted } = intent;
  const process = yield* ports.process();
  if (process === "original") return yield* conclude(ports, intent, "planned");
  // In this phase, only the end of the load removes the barrier.
  const isLoaded = barrier !== undefined && (yield* versionAt(ports, barrier)) === undefined;
  if (process === "replaced" || isLoaded) return yield* endLoading(ports, intent);
  if (barrier === undefined || process === "moved") {
    yield* ports.save({ ...intent, phase: "planned" });
    yield* cleanUp(ports, intent);
    return { kept: `the guest may not have been reverted; repeat \`berth snapshot revert ${ports.guestWord}\`` };
  }
  if (process === "unknown") throw new Refusal("it continues when the guest's host is back or has lost the guest");
  if (isEncrypted)
    throw new Refusal(
      `apply the snapshot to each disk with \`qemu-img snapshot -a\` and its key, then remove ${barrier}`,
    );
  yield* moveAside(ports, intent);
  const offline = { ...intent, phase: "applying", hasMemory: false } as const;
  ports.warn("its memory could not be restored, so only its disks return, as after a power cut");
  yield* ports.save(offline);
  return yield* recoverApplying(ports, offline);
}

function* recoverApplying(ports: RevertPorts, intent: RevertIntent): Task<Recovered> {
  for (const { path, aside } of intent.images)
    if ((yield* versionAt(ports, aside)) === undefined)
      throw new Refusal(`${aside} is missing; if you have moved it to ${path}, stop the guest and move it back`);
  if (!(yield* attempt(ports.restoreMetadata())).ok)
    ports.warn("the guest keeps its present definition, and the list of its snapshots may show another as current");
  return yield* apply(ports, intent);
}

/** The save shows that this host still had the job when the directories existed. */
function* prepare(ports: RevertPorts, intent: RevertIntent): Task {
  for (const image of intent.images) yield* ports.createDirectory(image);
  yield* ports.save(intent);
}

function* moveAside(ports: RevertPorts, { images }: RevertIntent): Task {
  for (const { path, aside } of images) {
    if ((yield* versionAt(ports, aside)) === undefined) yield* ports.rename(path, aside);
    yield* ports.requireExclusive(aside);
  }
}

function* apply(ports: RevertPorts, intent: RevertIntent): Task<Recovered> {
  for (const image of intent.images) yield* ports.apply(image);
  return yield* conclude(ports, intent, "applied");
}

/** Removes the barrier first, which needs no quorum, because the agent may resume the paused guest by itself. */
function* endLoading(ports: RevertPorts, intent: RevertIntent): Task<Recovered> {
  if (intent.barrier !== undefined) yield* ports.remove([intent.barrier]);
  return yield* conclude(ports, intent, "applied");
}

/** The save keeps a host that has lost the job from moving back images that another is reverting. */
function* conclude(ports: RevertPorts, intent: RevertIntent, phase: "planned" | "applied"): Task<Recovered> {
  yield* ports.save({ ...intent, phase });
  yield* cleanUp(ports, intent);
  if (intent.hasMemory) yield* ports.resume();
  if (phase === "planned") return "undone";
  if (intent.hasMemory) yield* ports.setClock();
  return "done";
}

function* cleanUp(ports: RevertPorts, { images, barrier }: RevertIntent): Task {
  for (const image of images) {
    if ((yield* versionAt(ports, image.aside)) !== undefined) yield* ports.rename(image.aside, image.path);
    yield* ports.removeDirectory(image);
  }
  if (barrier !== undefined) yield* ports.remove([barrier]);
}
