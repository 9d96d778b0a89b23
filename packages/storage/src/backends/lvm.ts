import { existsSync } from "node:fs";
import type { DiskLocation, StorageBackend } from "../backend.ts";
import { probeDevices } from "../device-probe.ts";
import { activateShared, activeDevice, deactivateShared } from "../lvm/activation.ts";
import { listedGroups, listVolumes } from "../lvm/volume-listing.ts";
import { deviceIdentity } from "./identities.ts";
import { localDevice } from "./local-device.ts";
import { san } from "./san.ts";

export const lvm: StorageBackend = {
  name: "lvm",
  title: "LVM on a SAN, or on an unknown device",
  notes: "Berth [activates the volume](lvm.md) for its guest.",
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

async function adviseOnVolume({ device }: DiskLocation): Promise<readonly string[]> {
  if (device?.volume === undefined) return [];
  const { group: groupName, name } = device.volume;
  const failure = await listVolumes(5_000);
  const group = listedGroups().get(groupName);
  const volume = group?.volumes.get(name);
  if (failure !== undefined) return [failure];
  if (group === undefined || volume === undefined || volume.id !== device.id)
    return [`${groupName}/${name} is active, but LVM no longer lists that volume: run \`dmsetup remove\` on it`];
  const limit =
    volume.layout === "pooled" && !group.usesLockd
      ? "its guest neither migrates nor fails over"
      : "its guest cannot migrate";
  return [
    volume.layout !== "plain" &&
      `${groupName}/${name} is of type ${volume.type}, which is corrupted if two hosts have it active, so ${limit}: use a linear volume without snapshots`,
    volume.type === "snapshot" &&
      !existsSync("/sys/module/dm_snapshot") &&
      "the agent cannot load LVM's kernel modules while it runs: run `systemctl restart berth-agent`",
    volume.autoactivates &&
      !group.usesLockd &&
      `volume group ${groupName} is activated on every host at boot, with mappings that go stale: run \`vgchange --setautoactivation n ${groupName}\``,
    group.systemId !== "" &&
      `volume group ${groupName} has the system ID ${group.systemId}, so other hosts cannot use it: run \`vgchange --systemid '' ${groupName}\``,
  ].filter((advice) => advice !== false);
}
