import { childNamed, newElement, withAttribute, withChild, type XmlElement } from "./xml-tree.ts";

/** `none` bypasses the host's page cache, and needs O_DIRECT. Undefined leaves QEMU's default, which is `writeback`. */
export type NewCache = "none" | undefined;

/** Builds the `<driver>` of a disk that Berth creates. With `unmap`, blocks that the guest discards are freed. */
export function newDriver(
  format: string,
  { cache, discards = true }: { readonly cache?: NewCache; readonly discards?: boolean } = {},
): XmlElement {
  return newElement("driver", { name: "qemu", type: format, cache, discard: discards ? "unmap" : undefined });
}

/** A disk that states a cache mode keeps it, because an operator may have chosen it. */
export function withCache(disk: XmlElement, cache: NewCache): XmlElement {
  const driver = childNamed(disk, "driver");
  if (cache === undefined || driver === undefined || driver.attributes.has("cache")) return disk;
  return withChild(disk, withAttribute(driver, "cache", cache));
}
