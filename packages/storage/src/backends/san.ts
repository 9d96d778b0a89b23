import type { StorageBackend } from "../backend.ts";
import { deviceIdentity } from "./identities.ts";

const transports = /\/session\d|\/rport-|\/nvme-fabrics\/|\/(?:rbd|nbd)\d/;

export const san: StorageBackend = {
  name: "san",
  title: "iSCSI, Fibre Channel, NVMe over Fabrics, kernel RBD and NBD, and LVM or multipath on them",
  notes: "The guest stays off where its logical volume is inactive.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ device }) => device?.layers?.some((layer) => transports.test(layer)) === true,
  identity: deviceIdentity,
};
