export { setGuestDiskFinder } from "../lvm/guest-devices.ts";
export { type CephSnapshot, CephVolumes } from "./ceph-volumes.ts";
export { DirectoryVolumes, directorySpace } from "./directory-volumes.ts";
export { readResource, resourceDirectory } from "./drbd-resource-file.ts";
export { type CallReplica, DrbdVolumes } from "./drbd-volumes.ts";
export { LocalReplicas, type ReplicaCall, replicaCalls } from "./local-replicas.ts";
export { withMark } from "./owner-mark.ts";
export type * from "./volumes.ts";
