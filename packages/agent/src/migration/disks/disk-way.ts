/** How one disk gets to the destination. A file that lies there is never written over: it may be the very disk, under a name that does not tell. */
import type { Obstacle } from "@berth/drivers/migration-driver";
import type { Image, OfferedDisk } from "../calls.ts";

/** @param here what the destination has at a path */
export function diskWay(disk: OfferedDisk, here: (path: string) => Image | undefined): "there" | "copy" | Obstacle {
  const { top, below, path } = disk;
  if (disk.access === "read") return missingAmong([top, ...below], here) ?? "there";
  const found = here(path);
  if (found === undefined) return whyNotCopied(disk) ?? "copy";
  if (isSameImage(top, found)) return missingAmong(below, here) ?? "there";
  const remedy =
    top.local && found.local ? "move that file away" : "mount the storage from the same address on both hosts";
  return { why: `${path} is not the guest's disk`, remedy };
}

/** The server of an NFS export has as a local file what its clients know by its name. */
function isSameImage(one: Image, other: Image): boolean {
  if (one.name !== undefined && one.name === other.name) return true;
  return one.local !== other.local && one.isFile && one.inode === other.inode && one.bytes === other.bytes;
}

/** Of what is only read, each host may have its own copy. */
function missingAmong(images: readonly Image[], here: (path: string) => Image | undefined): Obstacle | undefined {
  const missing = images.find(({ path, bytes }) => here(path)?.bytes !== bytes);
  if (missing === undefined) return undefined;
  const what = here(missing.path) === undefined ? "is missing" : "has a different size";
  return {
    why: `${missing.path} ${what}`,
    remedy: "copy it there, or remove the medium from the guest's definition in the policy",
  };
}

function whyNotCopied({ path, top, access, encrypted, format }: OfferedDisk): Obstacle | undefined {
  if (!top.local) return { why: `${path} is missing`, remedy: "attach the shared storage there" };
  const refused = (what: string) => ({
    why: `${path} is missing, and ${what} is not copied`,
    remedy: "move it to shared storage",
  });
  if (!top.isFile) return refused("a device or link");
  if (access === "shared") return refused("a disk shared by several guests");
  if (encrypted) return refused("an encrypted disk");
  return format === "raw" || format === "qcow2" ? undefined : refused(`the format ${format}`);
}
