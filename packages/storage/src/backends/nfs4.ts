import type { StorageBackend } from "../backend.ts";
import { exportIdentity } from "./identities.ts";

export const nfs4: StorageBackend = {
  name: "nfs4",
  title: "NFSv4",
  notes:
    "Failover waits for the server's lease, 90 s by default. A write of the killed guest can still land on newer data.",
  shared: true,
  locksReachPeers: true,
  writesOutliveQemu: true,
  detects: ({ file }) => file?.mount.type === "nfs4",
  identity: exportIdentity,
};
