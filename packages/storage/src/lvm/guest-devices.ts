/** Finds the block devices whose contents a guest decides. It reads only sysfs and links, never a device. */
import { readdirSync, realpathSync } from "node:fs";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { readBlockDevice } from "../block-device.ts";
import { attempt, readAttribute } from "../kernel-files.ts";
import { readResource, resourceNames, slots } from "../volumes/drbd-resource-file.ts";

let guestDisks: () => Promise<readonly string[]> = async () => [];

/** @param find returns the device nodes of guests' disks on this host. It must not run LVM. */
export function setGuestDiskFinder(find: typeof guestDisks): void {
  guestDisks = find;
}

/** Returns device nodes under their kernel names. A pool's volumes count even without a guest, or while they are down. */
export async function guestDevices(): Promise<ReadonlySet<string>> {
  const replicas = resourceNames().flatMap((name) => {
    const resource = attempt(() => readResource(name));
    return resource ? [`/dev/drbd${slots.firstMinor + resource.slot}`, `/dev/${resource.pool.group}/${name}`] : [];
  });
  const names = await mapInSlices([...replicas, ...(await guestDisks())], (path) =>
    withCopies(kernelNode(path).slice("/dev/".length).replaceAll("/", "!")).flatMap(withParts),
  );
  return new Set(names.flat().map((name) => `/dev/${name.replaceAll("!", "/")}`));
}

export function kernelNode(path: string): string {
  return attempt(() => readBlockDevice(path)?.node) ?? path;
}

/** Returns the links in /dev that lead to these nodes. */
export function linksTo(nodes: ReadonlySet<string>, directory = "/dev"): readonly string[] {
  return (attempt(() => readdirSync(directory, { withFileTypes: true })) ?? []).flatMap((entry) => {
    const path = `${directory}/${entry.name}`;
    // Any user can fill /dev/shm, also with links to a mount that hangs.
    if (entry.isDirectory()) return path === "/dev/shm" ? [] : linksTo(nodes, path);
    return entry.isSymbolicLink() && nodes.has(attempt(() => realpathSync.native(path)) ?? "") ? path : [];
  });
}

/** The devices below DRBD, md RAID and multipath show the same data. Those below a logical volume are the host's. */
function withCopies(name: string): readonly string[] {
  const hasCopies =
    /^(?:drbd|md)/.test(name) || readAttribute(`/sys/class/block/${name}/dm/uuid`)?.startsWith("mpath-");
  return [name, ...(hasCopies ? entries(`${name}/slaves`).flatMap(withCopies) : [])];
}

/** Adds the partitions of a device, and all that the host has assembled from it. */
function withParts(name: string): readonly string[] {
  const partitions = entries(name).filter((entry) => entry.startsWith(name));
  // Unrelated DRBD devices can share one device for their metadata.
  const holders = entries(`${name}/holders`).filter((holder) => !holder.startsWith("drbd"));
  return [name, ...[...partitions, ...holders].flatMap(withParts)];
}

function entries(directory: string): readonly string[] {
  return attempt(() => readdirSync(`/sys/class/block/${directory}`)) ?? [];
}
