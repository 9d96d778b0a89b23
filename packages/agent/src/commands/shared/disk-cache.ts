/** Chooses the cache mode of new disks. Writes that wait in a lost host's page cache can land after a failover. */
import { dirname } from "node:path";
import {
  disksByTarget,
  mapDisks,
  type NewCache,
  parseXml,
  readDisk,
  withCache,
  writeInline,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { FleetAccess } from "../fleet-access.ts";
import { askHosts, guestHosts } from "./remote-guest.ts";

/** A host that lacks O_DIRECT could not start the guest, so every host that runs guests must confirm it. */
export async function cacheOfFile(path: string, fleet: FleetAccess, base?: string): Promise<NewCache> {
  const { up, away } = await guestHosts(fleet);
  if (up.length === 0 || away.length > 0) return undefined;
  const answers = await askHosts(fleet, "inspectDirectory", { path: dirname(path), base });
  return up.every((host) => answers.get(host)?.isShared && answers.get(host)?.hasDirectIo) ? "none" : undefined;
}

/** A new disk that is not a file is a volume on Ceph or DRBD, which always works without the cache. */
async function cacheOf(disk: XmlElement, fleet: FleetAccess): Promise<NewCache> {
  const source = readDisk(disk);
  return source?.type === "file" ? cacheOfFile(source.place, fleet) : source && "none";
}

export async function cacheOfDisk(xml: string, fleet: FleetAccess): Promise<NewCache> {
  const parse = parseXml(xml);
  return parse.ok ? cacheOf(parse.root, fleet) : undefined;
}

/** @param xml the `<disk>` of a new disk */
export async function withDiskCache(xml: string, fleet: FleetAccess): Promise<string> {
  const parse = parseXml(xml);
  return parse.ok ? writeInline(withCache(parse.root, await cacheOf(parse.root, fleet))) : xml;
}

/** @param created the paths and volumes that are new. The definition's other disks stay as they are. */
export async function withDiskCaches(xml: string, created: readonly string[], fleet: FleetAccess): Promise<string> {
  const parse = parseXml(xml);
  if (!parse.ok) return xml;
  const caches = new Map<string, NewCache>();
  for (const [target, disk] of disksByTarget(parse.root))
    if (created.includes(readDisk(disk)?.place ?? "")) caches.set(target, await cacheOf(disk, fleet));
  return writeXml(mapDisks(parse.root, (disk, target) => withCache(disk, caches.get(target))));
}
