import type { StorageBackend } from "../backend.ts";
import { deviceIdentity } from "./identities.ts";

export const drbd: StorageBackend = {
  name: "drbd",
  title: "DRBD, and LVM on it",
  notes:
    "A second primary is refused only while the replicas are connected. After a failover the guest stays off: nothing promotes the replica.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ device }) => device?.layers?.some((layer) => /\/block\/drbd\d/.test(layer)) === true,
  identity: deviceIdentity,
};
