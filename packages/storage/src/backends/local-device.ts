import type { StorageBackend } from "../backend.ts";
import { activateIfInactive } from "../lvm/activation.ts";
import { deviceIdentity } from "./identities.ts";

/** Matches virtual devices whose data is local: in memory, in ZFS, or on the layers below them. */
const localVirtual = /\/virtual\/(?:nvme-subsystem\/|block\/(?:dm-|md|bcache|zd|z?ram)\d)/;

export const localDevice: StorageBackend = {
  name: "local-device",
  title: "Local block device, and LVM or RAID on it",
  notes: "A SAS enclosure that several hosts share looks local too.",
  shared: false,
  locksReachPeers: false,
  writesOutliveQemu: false,
  detects: ({ device }) =>
    device?.layers?.every((layer) => !layer.includes("/virtual/") || localVirtual.test(layer)) === true,
  identity: deviceIdentity,
  acquire: activateIfInactive,
};
