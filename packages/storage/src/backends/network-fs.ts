import type { StorageBackend } from "../backend.ts";
import { mountStore } from "../stores.ts";
import { exportIdentity } from "./identities.ts";

const types = /^(?:cifs|smb3|ceph|lustre|gpfs|beegfs|9p|virtiofs|afs|autofs|fuse|fuse\..*|pvfs2|orangefs|quobyte)$/;

/** Network file systems other than NFS. An automount has no identity until it is mounted. */
export const networkFs: StorageBackend = {
  name: "network-fs",
  title: "CephFS, SMB, Lustre, GPFS, BeeGFS, virtiofs, 9p, FUSE, automounts",
  notes: "Locking is untested, so Berth does not rely on it.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ file }) => types.test(file?.mount.type ?? ""),
  identity: (location) => (location.file?.mount.type === "autofs" ? undefined : exportIdentity(location)),
  ...mountStore,
};
