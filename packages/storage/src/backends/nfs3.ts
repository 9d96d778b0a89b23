import type { StorageBackend } from "../backend.ts";
import { mountStore } from "../stores.ts";
import { exportIdentity } from "./identities.ts";

export const nfs3: StorageBackend = {
  name: "nfs3",
  title: "NFSv3",
  notes:
    "Locking depends on the server: Linux 6.1 lets a second writer in, others may keep a dead host's lock until it returns.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ file }) => file?.mount.type === "nfs",
  identity: exportIdentity,
  ...mountStore,
};
