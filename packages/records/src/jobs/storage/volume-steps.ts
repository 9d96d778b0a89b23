/** The order of the steps that change a pool's volumes, and their recovery after an interruption at any point. */
import { formatBytes, guestWord } from "@berth/model";
import { Refusal } from "../../refusal.ts";
import type { Task } from "../../task.ts";

export interface MovePorts {
  /** Creates the new volume, and copies the disk until the copy keeps pace with the guest. */
  mirror(): Task;
  endMirror(): Task;
  pause(): Task;
  /** Ends only a pause of this job. */
  resume(): Task;
  /** Waits until the copy has nothing left to write, and returns false if that takes longer than `limitMs`. */
  catchUp(limitMs: number): Task<boolean>;
  pivot(): Task;
  /** Fails unless this host has the guest's current definition. */
  usesNewVolume(): Task<boolean>;
  /** Waits until a quorum has recorded the guest's disks. */
  record(): Task;
  removeNewVolume(): Task;
}

const catchUpLimitMs = 5_000;

/** The guest writes nothing between the switch and its record, so a failover finds all its data on either disk. */
export function* moveDisk(ports: MovePorts): Task {
  yield* ports.mirror();
  yield* ports.pause();
  // The switch must have nothing left to write, because that could block until the move is recorded.
  if (!(yield* ports.catchUp(catchUpLimitMs))) {
    // The recovery ends the copy before it resumes the guest, and so would wait for the slow pool too.
    yield* ports.resume();
    throw new Refusal(
      `the pool did not take the guest's last writes within ${catchUpLimitMs / 1000} s; try again when the guest writes less`,
    );
  }
  yield* ports.pivot();
  yield* ports.record();
  yield* ports.resume();
}

export function* recoverMove(ports: MovePorts): Task<"done" | "undone"> {
  yield* ports.endMirror();
  const hasMoved = yield* ports.usesNewVolume();
  yield* ports.record();
  yield* ports.resume();
  if (hasMoved) return "done";
  yield* ports.removeNewVolume();
  return "undone";
}

export interface StoppedMovePorts extends Pick<MovePorts, "record" | "removeNewVolume"> {
  /** Creates the new volume, and copies the disk. */
  copy(): Task;
  /** Fails if the guest was started, or may be about to start. */
  requireOff(): Task;
  /** Changes the definition of the guest's next start. The new volume is unconfirmed (`outdated-copy.ts`). */
  define(disk: "old" | "new"): Task;
  /** Lets the guest start on its defined disk, whatever runs are recorded later. */
  confirm(): Task;
  /** Stores that the new volume was defined before any start. */
  saveSwitch(): Task;
  /** Fails unless this host has the guest's current definition. `now` is undefined while the guest is off. */
  usesNewVolume(): Task<{ readonly now: boolean | undefined; readonly next: boolean }>;
  /** Whether the guest has run since the copy began. */
  hasRun(): boolean;
  /** Whether the guest's record shows a run on the new volume. */
  hasRunOnNewVolume(): boolean;
}

/** Nothing keeps the guest from starting, so the move counts only if it was still off after the switch. */
export function* moveStoppedDisk(ports: StoppedMovePorts): Task {
  yield* ports.copy();
  yield* ports.requireOff();
  yield* ports.define("new");
  yield* ports.requireOff();
  yield* ports.saveSwitch();
  yield* ports.confirm();
  yield* ports.record();
}

/**
 * `unknown`: the guest has run, and probably on the old disk. A short manual run on the new one may be unrecorded, so
 * both are kept. The new volume stays unconfirmed, which keeps the guest off.
 */
export function* recoverStoppedMove(
  ports: Omit<StoppedMovePorts, "copy">,
  hasSwitched: boolean,
): Task<"done" | "undone" | "unknown"> {
  const { now, next } = yield* ports.usesNewVolume();
  if (now === undefined && next && !hasSwitched && ports.hasRun() && !ports.hasRunOnNewVolume()) return "unknown";
  // The guest has started on the old disk, so the copy lacks its writes.
  if (now === false && next) yield* ports.define("old");
  yield* ports.confirm();
  yield* ports.record();
  if (now ?? next) return "done";
  yield* ports.removeNewVolume();
  return "undone";
}

/** Each port concerns all of the guest's images, and skips those on which it has taken effect. */
export interface NativeSnapshotPorts {
  save(stage: SnapshotStage): Task;
  /** Takes snapshots of one moment under the job's own name. */
  capture(): Task;
  /** Ends the freeze and the pause of an interrupted capture. */
  release(): Task;
  publish(): Task;
  discard(): Task;
  /** Renames the images, so that no host of any release can start the guest. */
  setAside(): Task;
  /** Fails if the guest was started before its images were aside. */
  requireOff(): Task;
  rollBack(): Task;
  putBack(): Task;
}

export type SnapshotStage = "planned" | "captured" | "aside" | "reverted";

export function* takeNativeSnapshot(ports: NativeSnapshotPorts): Task {
  yield* ports.capture();
  yield* ports.save("captured");
  yield* ports.publish();
}

export function* recoverNativeSnapshot(ports: NativeSnapshotPorts, stage: SnapshotStage): Task<"done" | "undone"> {
  yield* ports.release();
  yield* stage === "captured" ? ports.publish() : ports.discard();
  return stage === "captured" ? "done" : "undone";
}

export function* revertNativeSnapshot(ports: NativeSnapshotPorts): Task {
  yield* ports.setAside();
  yield* ports.requireOff();
  yield* ports.save("aside");
  yield* recoverNativeRevert(ports, "aside");
}

export function* recoverNativeRevert(ports: NativeSnapshotPorts, stage: SnapshotStage): Task<"done" | "undone"> {
  if (stage === "aside") {
    yield* ports.rollBack();
    yield* ports.save("reverted");
  }
  yield* ports.putBack();
  return stage === "planned" ? "undone" : "done";
}

export interface FoundReplica {
  readonly host: string;
  /** Whether its logical volumes exist. */
  readonly hasData: boolean;
  readonly disk: string;
}

export function needsRepair({ hasData, disk }: FoundReplica): boolean {
  return !hasData || ["down", "Diskless"].includes(disk);
}

/** Says why a growth is refused. A resynchronization is no reason, because it ends by itself and the growth waits. */
export function growthObstacle(
  guest: string,
  replicas: readonly (FoundReplica & { readonly freeBytes: number; readonly neededBytes: number })[],
): string | undefined {
  const lost = replicas.find(needsRepair);
  if (lost !== undefined)
    return `its replica on ${lost.host} is ${lost.hasData ? "not attached" : "missing"}; run \`berth pool repair ${guestWord(guest)}\` first`;
  const full = replicas.find(({ freeBytes, neededBytes }) => freeBytes < neededBytes);
  return (
    full &&
    `the volume group on ${full.host} has ${formatBytes(full.freeBytes)} free, and needs ${formatBytes(full.neededBytes)}`
  );
}
