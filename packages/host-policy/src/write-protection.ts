import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { type FenceCoverage, type FencedDisk, isOnScsiUnits } from "@berth/storage";

export type ProtectionSettings = Pick<AgentConfig, "watchdog" | "diskFence" | "fencing"> &
  Partial<Pick<AgentConfig, "scsiReservations">>;

/** `disk_fence` is opaque to Berth and is assumed to cover all storage. `disk` is undefined if it is unknown. */
export function lateWriteStoppers(
  disk: FencedDisk | undefined,
  { watchdog, diskFence, scsiReservations }: ProtectionSettings,
  coverage: FenceCoverage,
): readonly string[] {
  const devices = new Set(coverage.levels(disk).flat());
  const device = scsiReservations ? disk?.location.device : undefined;
  return [
    ...(watchdog === "none" ? [] : [watchdog === "" ? "the watchdog device or `confirm-dead`" : "the watchdog device"]),
    ...[...devices].map(({ name }) => `the fence device ${name}`),
    ...(device !== undefined && isOnScsiUnits(device) ? ["SCSI reservations"] : []),
    ...(diskFence === "none" ? [] : ["disk_fence"]),
  ];
}

export function hasLocks({ backend, location }: FencedDisk): boolean {
  return backend.locksReachPeers && location.file?.mount.localLocks === undefined;
}

export function describeProtection(
  disks: readonly FencedDisk[],
  settings: ProtectionSettings,
  coverage: FenceCoverage,
): readonly string[] {
  const sentences = disks
    .filter(({ backend }) => backend.shared)
    .map((disk) => {
      const { name, writesOutliveQemu, replication } = disk.backend;
      if (replication) return `on ${name} storage, only a primary writes, and late writes stay on its own replica`;
      const locks = hasLocks(disk)
        ? `locks keep a second writer out until ${lockEnd(disk, coverage)}`
        : "only the claim keeps a second writer out";
      const stoppers = lateWriteStoppers(disk, settings, coverage);
      const late =
        stoppers.length === 0 ? "nothing stops late writes" : `late writes are stopped by ${stoppers.join(", ")}`;
      return `on ${name} storage, ${locks}; ${writesOutliveQemu ? late : "writes end with QEMU's connections"}`;
    });
  return [...new Set(sentences)];
}

function lockEnd(disk: FencedDisk, coverage: FenceCoverage): string {
  const releasers = coverage.lockReleasers([disk]).map(({ name }) => name);
  return releasers.length === 0 ? "the server's lease ends" : `the fence device ${releasers.join(" or ")} frees them`;
}
