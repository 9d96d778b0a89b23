import type { StorageBackend } from "../backend.ts";
import { deviceIdentity, inodeIdentity } from "./identities.ts";

export const unknown: StorageBackend = {
  name: "unknown",
  title: "Unknown",
  notes:
    "Any other file system or device, an unreadable path, a missing device, a volume of a missing or inactive pool.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: () => true,
  identity: (location, probe) => inodeIdentity(location, probe) ?? deviceIdentity(location),
};
