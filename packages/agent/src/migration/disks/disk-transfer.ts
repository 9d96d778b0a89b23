/** A file at the destination is never overwritten: it may be the guest's disk under an unrecognized identity. */
import type { Obstacle } from "@berth/drivers/migration-driver";
import type { Image, OfferedDisk } from "../calls.ts";

export function diskTransfer(
  disk: OfferedDisk,
  here: (path: string) => Image | undefined,
): "there" | "copy" | Obstacle {
  const { top, below, path } = disk;
  if (disk.access === "read") return missingAmong([top, ...below], here) ?? "there";
  const found = here(path);
  if (found === undefined) return whyNotCopied(disk) ?? "copy";
  if (isSameImage(top, found)) return missingAmong(below, here) ?? "there";
  const remedy =
    top.local && found.local ? "move that file away" : "mount the storage from the same address on both hosts";
  return { why: `${path} is not the guest's disk`, remedy };
}

/** Falls back to inode and size: an NFS server sees as a local file what its clients identify by its export. */
function isSameImage(one: Image, other: Image): boolean {
  if (one.name !== undefined && one.name === other.name) return true;
  return one.local !== other.local && one.isFile && one.inode === other.inode && one.bytes === other.bytes;
}

/** Finds a missing read-only image. Each host may have its own copy of those, so only the size is compared. */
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
