import type { StorageBackend } from "../backend.ts";
import { breakClientsLock, breakFormerOwnersLock, clientsAt } from "../ceph/image-lock.ts";
import { adviseOnImage } from "../ceph/key-advice.ts";
import { poolStore } from "../ceph/pool-probe.ts";
import { networkIdentity } from "./identities.ts";

export const rbd: StorageBackend = {
  name: "rbd",
  title: "Ceph RBD (`protocol='rbd'`)",
  notes:
    "`exclusive-lock` is cooperative: two clients write in turns. On a failover Berth blocklists the old client and breaks its lock.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: false,
  detects: ({ network }) => network?.protocol === "rbd",
  identity: networkIdentity,
  acquire: async ({ network }, acquisition) => network && breakFormerOwnersLock(network, acquisition),
  advise: async ({ network }, host) => (network === undefined ? [] : adviseOnImage(network, host)),
  clients: async ({ network }, host, addresses) => (network === undefined ? [] : clientsAt(network, host, addresses)),
  evict: async ({ network }, host, client) => network && breakClientsLock(network, host, client),
  // These are the default ports of the OSDs. An open client needs the monitors only for new maps and tickets.
  isDataPort: (_location, port) => port >= 6_800 && port <= 7_568,
  ...poolStore,
};
