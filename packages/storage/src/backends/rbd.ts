import type { StorageBackend } from "../backend.ts";
import { networkIdentity } from "./identities.ts";

export const rbd: StorageBackend = {
  name: "rbd",
  title: "Ceph RBD (`protocol='rbd'`)",
  notes:
    "`exclusive-lock` is cooperative: two clients write in turns. After a power cut the new copy can write only once the old lock has timed out.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: false,
  detects: ({ network }) => network?.protocol === "rbd",
  identity: networkIdentity,
};
