import type { StorageBackend } from "../backend.ts";
import { probeDevices } from "../device-probe.ts";
import { activateShared, activeDevice, deactivateShared } from "../lvm/activation.ts";
import { adviseOnVolume } from "../lvm/volume-advice.ts";
import { deviceIdentity } from "./identities.ts";
import { localDevice } from "./local-device.ts";
import { san } from "./san.ts";

export const lvm: StorageBackend = {
  name: "lvm",
  title: "LVM on a SAN, or on an unknown device",
  notes: "Berth [activates the volume](#lvm) for its guest.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: (location) =>
    location.device?.volume !== undefined && (san.detects(location) || !localDevice.detects(location)),
  identity: deviceIdentity,
  async acquire(location, acquisition) {
    // Reserve the units first, because activating a RAID volume already writes to them.
    await san.acquire?.(location, acquisition);
    await activateShared(location, acquisition);
    // The volume may have grown onto a unit that the last listing lacked.
    await san.acquire?.({ device: activeDevice(location) }, acquisition);
  },
  release: deactivateShared,
  store: ({ device }) => device?.volume && `volume group ${device.volume.group}`,
  // Probe the devices directly, because LVM would also wait for the disks of other groups.
  probe: ({ device }, _host, deadlineMs) => probeDevices(device?.volume?.physical ?? [], deadlineMs),
  advise: adviseOnVolume,
};
