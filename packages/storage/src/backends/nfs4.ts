import type { StorageBackend } from "../backend.ts";
import { mountStore } from "../stores.ts";
import { exportIdentity } from "./identities.ts";

export const nfs4: StorageBackend = {
  name: "nfs4",
  title: "NFSv4",
  notes:
    "Failover waits for the server's lease, 90 s by default, unless the [NFS fence](nfs.md#nfs-fence) frees the locks. The client refuses a frozen guest's late write, but not that of one that had to be killed.",
  shared: true,
  locksReachPeers: true,
  writesOutliveQemu: true,
  detects: ({ file }) => file?.mount.type === "nfs4",
  identity: exportIdentity,
  ...mountStore,
};
