import type { DiskLocation } from "../backend.ts";
import { listedGroups, listVolumes } from "./volume-listing.ts";

export async function adviseOnVolume({ device }: DiskLocation): Promise<readonly string[]> {
  if (device?.volume === undefined) return [];
  const { group: groupName, name } = device.volume;
  const failure = await listVolumes(5_000);
  const group = listedGroups().get(groupName);
  const volume = group?.volumes.get(name);
  if (failure !== undefined) return [failure];
  if (group === undefined || volume === undefined || volume.id !== device.id)
    return [`${groupName}/${name} is active, but LVM no longer lists that volume: run \`dmsetup remove\` on it`];
  const limit =
    volume.layout === "pooled" && !group.usesLockd ? "Berth does not activate it" : "its guest cannot migrate";
  return [
    volume.layout !== "plain" &&
      `${groupName}/${name} is of type ${volume.type}, which is corrupted if two hosts have it active, so ${limit}: use a linear volume without snapshots`,
    volume.autoactivates &&
      !group.usesLockd &&
      `volume group ${groupName} is activated on every host at boot, with mappings that go stale: run \`vgchange --setautoactivation n ${groupName}\``,
    group.systemId !== "" &&
      `volume group ${groupName} has the system ID ${group.systemId}, so other hosts cannot use it: run \`vgchange --systemid '' ${groupName}\``,
  ].filter((advice) => advice !== false);
}
