/** Decides from which replica a repair may fill the other one. */
import {
  type Configuration,
  type HostId,
  type RecordedReplicas,
  Replicas,
  type StateVersion,
  versionHost,
} from "@berth/claims";
import { guestWord } from "@berth/model";
import { Refusal } from "../../refusal.ts";
import { type FoundReplica, needsRepair } from "./volume-steps.ts";

/** The newest state record that names a volume. */
export interface VolumeRecord extends StateVersion {
  readonly guest: string;
  /** Absent if the guest has never written to the volume without its second replica, and no poll has seen it. */
  readonly pair?: RecordedReplicas | undefined;
}

export interface VolumeEvidence {
  readonly record: VolumeRecord | undefined;
  /** Whether no newer record can exist, because a majority of the voters or the guest's own host has answered. */
  readonly isLatest: boolean;
  readonly config: Pick<Configuration, "number" | "reset">;
}

/** `unrecorded`: no guest's record says anything about the replicas, as for a template or a detached disk. */
export type Standing = "current" | "stale" | "unverified" | "unrecorded";

export function standingOf(member: HostId, { record, isLatest, config }: VolumeEvidence): Standing {
  if (record?.pair === undefined) return isLatest ? "unrecorded" : "unverified";
  const [pair, self] = [record.pair, versionHost(member)];
  if (versionHost(pair.stale ?? "") === self || versionHost(pair.only ?? self) !== self) return "stale";
  const replicas = new Replicas({
    self: member,
    config,
    hasLease: true,
    view: undefined,
    held: { ...record, replicas: [pair] },
  });
  // A reset of the quorum can lose another host's later record, but not what the guest's last host knows of its own disk.
  const isLastHost = record.host === self && pair.isUnverified !== true;
  return isLatest && (isLastHost || replicas.obstacle(pair.resource) === undefined) ? "current" : "unverified";
}

/**
 * Returns the whole replicas whose hosts have lost only their description, with a system disk. They need no proof,
 * because they are brought up as at a boot: DRBD then copies only from a replica to its own earlier state. The replica
 * without a description may well be the current one.
 */
export function undescribedReplicas<Replica extends FoundReplica & { readonly resource?: unknown }>(
  replicas: readonly Replica[],
): readonly Replica[] {
  return replicas.filter(({ hasData, resource }) => hasData && resource === undefined);
}

/**
 * Returns the replica that has to be restored and its source, or undefined if both are attached. Afterward the two are
 * in sync, which lets a guest start on either. So a source that may be stale needs the operator's word.
 *
 * @param from the host whose replica the operator has declared current
 * @throws Refusal with what the operator has to do
 */
export function replicaToRestore<Replica extends FoundReplica>(
  replicas: readonly Replica[],
  evidence: VolumeEvidence,
  from?: HostId,
): { readonly target: Replica; readonly source: Replica; readonly standing: Standing } | undefined {
  const target = replicas.find(needsRepair);
  if (target === undefined) return undefined;
  const source = replicas.find((each) => each !== target);
  // `Consistent` is a disk that was up to date before a reboot, and has not seen its peer since.
  if (source === undefined || !source.hasData || !["UpToDate", "Consistent"].includes(source.disk)) {
    const states = replicas.map(({ host, hasData, disk }) => `${host}: ${hasData ? disk : "missing"}`).join(", ");
    throw new Refusal(
      `no replica is complete and up to date (${states}); bring the other disk back, or restore a backup`,
    );
  }
  const standing = standingOf(source.host, evidence);
  const refusal = `the replica on ${source.host} (${source.disk}) is not known to be current, so ${target.host} is not filled from it`;
  if (standing === "stale") {
    const guest = guestWord(evidence.record?.guest ?? "");
    throw new Refusal(
      `${refusal}; it lacks later writes, and if those are lost for good, \`berth accept-data ${guest}\` starts the guest on it`,
    );
  }
  const isProven = standing === "current" || (standing === "unrecorded" && !target.hasData);
  if (!isProven && from !== source.host) throw new Refusal(`${refusal}; if it is current, add --from ${source.host}`);
  return { target, source, standing };
}
