import type { StorageBackend } from "../backend.ts";
import { probeDevices } from "../device-probe.ts";
import { deviceIdentity } from "./identities.ts";

const transports = /\/session\d|\/rport-|\/nvme-fabrics\/|\/(?:rbd|nbd)\d/;

export const san: StorageBackend = {
  name: "san",
  title: "iSCSI, Fibre Channel, NVMe over Fabrics, kernel RBD and NBD, and multipath on them",
  notes: "Name the device by its WWID, under `/dev/disk/by-id`.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ device }) => device?.layers?.some((layer) => transports.test(layer)) === true,
  identity: deviceIdentity,
  async acquire({ device }, { reserve }) {
    if (device !== undefined) await reserve?.(device);
  },
  store: ({ device }) => device?.id && `device ${device.id.replaceAll(/\s+/g, " ")}`,
  probe: ({ device }, _host, deadlineMs) => probeDevices(device?.node === undefined ? [] : [device.node], deadlineMs),
};
