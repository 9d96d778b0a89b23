import type { FileDetails } from "../evaluate/policy-world.ts";
import { baseNameOf, directoryOf } from "./path-functions.ts";

const kinds: Readonly<Record<number, readonly [letter: string, name: string]>> = {
  1: ["p", "FIFO/pipe"],
  2: ["c", "character device"],
  4: ["d", "directory"],
  6: ["b", "block device"],
  8: ["-", "regular file"],
  10: ["l", "symlink"],
  12: ["s", "socket"],
};

const fields: Readonly<Record<string, (details: FileDetails, path: string) => string | number>> = {
  size: ({ sizeBytes }) => sizeBytes,
  gid: ({ gid }) => gid,
  uid: ({ uid }) => uid,
  ino: ({ inode }) => inode,
  nlink: ({ links }) => links,
  ctime: ({ changedSeconds }) => changedSeconds,
  atime: ({ accessedSeconds }) => accessedSeconds,
  mtime: ({ modifiedSeconds }) => modifiedSeconds,
  xattr: () => "",
  mode: ({ mode }) => mode,
  modeoct: ({ mode }) => mode.toString(8),
  permstr: ({ mode }) => kindOf(mode)[0] + [6, 3, 0].map((shift) => permissions(mode >> shift)).join(""),
  permoct: ({ mode }) => (mode & 0o777).toString(8),
  type: ({ mode }) => kindOf(mode)[1],
  devno: ({ device }) => device,
  dev_minor: ({ device }) => (device & 0xff) | ((device >> 12) & 0xfff00),
  dev_major: ({ device }) => (device >> 8) & 0xfff,
  basename: (_details, path) => baseNameOf(path),
  dirname: (_details, path) => directoryOf(path),
  linktarget: ({ link }, path) => link?.target ?? path,
  linktarget_shallow: ({ link }, path) => link?.text ?? path,
};

export const statFields: readonly string[] = Object.keys(fields);

export function statText(path: string, field: string, details: FileDetails): string {
  return String(fields[field]?.(details, path) ?? "");
}

function kindOf(mode: number): readonly [string, string] {
  return kinds[(mode >> 12) & 0xf] ?? ["?", "unknown"];
}

function permissions(bits: number): string {
  return (bits & 4 ? "r" : "-") + (bits & 2 ? "w" : "-") + (bits & 1 ? "x" : "-");
}
