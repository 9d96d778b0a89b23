export { type DiskFingerprint, isSameDisk } from "@berth/records/disks";
export { adviseOn } from "./advice.ts";
export type {
  Acquisition,
  DiskAuth,
  DiskLocation,
  DiskSource,
  ReplicationState,
  StorageBackend,
  StorageHost,
  StoreState,
} from "./backend.ts";
export { canHang, isRemoteMount, storageBackends } from "./backend-table.ts";
export {
  backupFileOf,
  backupFileRemedy,
  filesOfBackups,
  knownFilesOfBackups,
  refuseBackupFiles,
} from "./backup-files.ts";
export type { BlockDevice } from "./block-device.ts";
export { acquireDisk, cachedMetadataOf, sharedPoolOf } from "./cached-metadata.ts";
export {
  type ClassifiedDisk,
  claimKey,
  classifyDisk,
  type DiskHost,
  diskHost,
  findInactiveVolumes,
  locatePath,
  mayBeAcquired,
  mayBeVolume,
  riskyMountOf,
  type VolumeResolver,
} from "./classify.ts";
export { type ClientConnection, listClientConnections, unansweredMs } from "./client-connections.ts";
export { hasDirectIo } from "./direct-io.ts";
export { DiskAccessError } from "./disk-access-error.ts";
export { diskOwnerProblem, qemuHooks } from "./disk-owner.ts";
export { drbdLeaveWarning } from "./drbd/leave-warning.ts";
export { type AgentMetadata, parameterFaults, readAgentMetadata } from "./fencing/agent-metadata.ts";
export { FenceCoverage, type FencedDisk, type FenceLevel } from "./fencing/coverage.ts";
export { fenceStatus, runFenceAgent } from "./fencing/fence-agent.ts";
export { diskFenceMs, runDiskFence } from "./fencing/fence-command.ts";
export { type FenceRequest, Fencer, type FenceTarget } from "./fencing/fencer.ts";
export { GuestStorage } from "./guest-storage.ts";
export { dependedPaths, hasOfflineDevice } from "./holdback/kernel-clients.ts";
export { blockPaths, unblockPaths } from "./holdback/path-blocks.ts";
export {
  type ImageRequest,
  type ImageVerdict,
  imageUses,
  inspectImage,
  type RefusedImage,
  type UsableImage,
} from "./image-check.ts";
export { ImageDigests } from "./image-digests.ts";
export * as imageFiles from "./image-files.ts";
export { readImage } from "./image-layouts.ts";
export {
  backingChain,
  classifyProbed,
  type InspectedDisk,
  inspectDisks,
  isSameEntry,
  mountPointOf,
  newerOverlays,
  type PathStatus,
  type PresentPath,
  realPath,
  statPaths,
} from "./inspect.ts";
export { listedGroups } from "./lvm/volume-listing.ts";
export { isMergedInto } from "./merge-check.ts";
export { missingMountAbove } from "./missing-mount.ts";
export { MountProbes } from "./mount-probes.ts";
export { type Mount, parseMounts } from "./mounts.ts";
export { isOnReplica, openFiles, type WritableFile, writableFiles } from "./open-files.ts";
export { runTool, ToolError } from "./run-tool.ts";
export { ScsiReservations } from "./scsi/reservations.ts";
export { isOnScsiUnits, type ScsiUnit, scsiUnitsOf } from "./scsi/scsi-units.ts";
export * as snapshotFiles from "./snapshot-files.ts";
export { layoutParts, statedImage } from "./stated-image.ts";
export type { StorageUser } from "./storage-user.ts";
export { serversOfStore } from "./stores.ts";
export { readSwitchBarriers, removeSwitchBarrier } from "./switch-barriers.ts";
export {
  connectionsOf,
  destroyConnections,
  destroyConnectionsAt,
  probeConnectionDestroy,
  tcpConnections,
} from "./tcp-connections.ts";
export { endToolsOn, toolsWith } from "./tool-processes.ts";
export { withToolSupervisor } from "./tool-supervisor.ts";
export { markUnfinished, unfinishedCopyProblem, unfinishedMarkPath, unmarkUnfinished } from "./unfinished-copy.ts";
export { WriteFailure, type WriteWatch, watchWrites } from "./write-watch.ts";
