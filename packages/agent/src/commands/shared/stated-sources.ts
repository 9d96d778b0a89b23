import { hash } from "node:crypto";
import { backingChain, childNamed, devicesIn, firmwareLocations, parseXml, readDisk } from "@berth/domain-xml";
import { sourceAt } from "@berth/records/disks";
import type { DiskSource } from "@berth/storage";

/**
 * Caches the results by the digest of their text, because one deletion looks at every guest's definitions four times.
 * The cache is dropped soon, so that an idle agent does not keep it.
 */
const cache = new Map<string, readonly DiskSource[]>();
const cacheMs = 60_000;

/** Returns the images and firmware files that the XML of a domain, a snapshot or a checkpoint names. */
export function statedSources(xml: string): readonly DiskSource[] {
  const key = hash("sha256", xml, "base64");
  if (cache.size === 0) setTimeout(() => cache.clear(), cacheMs).unref();
  // Strings can be slices of the whole text, which a copy does not keep alive.
  const sources = cache.get(key) ?? structuredClone(readSources(xml));
  cache.set(key, sources);
  return sources;
}

function readSources(xml: string): readonly DiskSource[] {
  const parse = parseXml(xml);
  if (!parse.ok) return [];
  const domain = childNamed(parse.root, "domain") ?? parse.root;
  const images = devicesIn(domain).flatMap((device) =>
    device.name === "disk" ? [device, ...backingChain(device)] : [],
  );
  return [
    ...images.flatMap((image) => readDisk(image) ?? []),
    ...firmwareLocations(domain).map(({ path }) => sourceAt(path)),
  ];
}
