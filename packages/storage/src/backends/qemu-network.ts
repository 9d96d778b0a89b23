import type { StorageBackend } from "../backend.ts";
import { serverStore } from "../stores.ts";
import { networkIdentity } from "./identities.ts";

export const qemuNetwork: StorageBackend = {
  name: "qemu-network",
  title: "Other `type='network'` disks: iSCSI, NBD, Gluster, NFS",
  notes: "Writes end with QEMU's connections, which the dead-man destroys.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: false,
  detects: ({ network }) => network !== undefined,
  identity: networkIdentity,
  ...serverStore,
};
