/** The order of the steps that change a pool's volumes, and their recovery after an interruption at any point. */
import type { RecordedReplicas } from "@berth/claims";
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

function needsRepair({ hasData, disk }: FoundReplica): boolean {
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

/**
 * Returns the replica that has to be restored and its source, or undefined if both are attached.
 * @throws Refusal unless both DRBD and the guest's record take the source for current
 */
export function replicaToRestore<Replica extends FoundReplica>(
  replicas: readonly Replica[],
  recorded: RecordedReplicas | undefined,
): { readonly target: Replica; readonly source: Replica } | undefined {
  const target = replicas.find(needsRepair);
  const source = replicas.find((each) => each !== target);
  if (target === undefined || source === undefined) return undefined;
  const isCurrent =
    recorded !== undefined && (recorded.only ?? source.host) === source.host && recorded.stale !== source.host;
  if (isCurrent && recorded.isUnverified !== true && source.hasData && source.disk === "UpToDate")
    return { target, source };
  throw new Refusal(
    `the replica on ${source.host} (${source.disk}) is not known to be current, so ${target.host} is not filled from it`,
  );
}
