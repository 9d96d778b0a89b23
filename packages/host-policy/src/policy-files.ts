/** File access for policy functions. Each returns undefined for a missing file. */
import { createHash } from "node:crypto";
import {
  accessSync,
  constants,
  lstatSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  statfsSync,
  statSync,
} from "node:fs";
import type { FileDetails, PolicyWorld } from "@berth/policy";
import { readBytes } from "@berth/runtime/state/read-file";

type WorldFunction<Name extends keyof PolicyWorld> = NonNullable<PolicyWorld[Name]>;

/** Follows symbolic links. */
export const fileStatus: WorldFunction<"fileStatus"> = (path) => {
  const status = tryOrUndefined(() => statSync(path, { throwIfNoEntry: false }));
  if (status === undefined) return undefined;
  const kind = status.isFile() ? "file" : status.isDirectory() ? "directory" : "other";
  const executable =
    (status.mode & 0o111) !== 0 && (tryOrUndefined(() => accessSync(path, constants.X_OK) === undefined) ?? false);
  return { kind, sizeBytes: status.size, executable };
};

/** Does not follow a symbolic link, but reports its target. */
export const fileDetails: WorldFunction<"fileDetails"> = (path) => {
  const status = tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }));
  if (status === undefined) return undefined;
  return {
    sizeBytes: status.size,
    mode: status.mode,
    uid: status.uid,
    gid: status.gid,
    inode: status.ino,
    links: status.nlink,
    device: status.dev,
    accessedSeconds: Math.floor(status.atimeMs / 1000),
    modifiedSeconds: Math.floor(status.mtimeMs / 1000),
    changedSeconds: Math.floor(status.ctimeMs / 1000),
    ...(status.isSymbolicLink() && { link: linkOf(path) }),
  };
};

function linkOf(path: string): NonNullable<FileDetails["link"]> {
  const text = tryOrUndefined(() => readlinkSync(path)) ?? "";
  return { text, target: tryOrUndefined(() => realpathSync(path)) ?? text };
}

export const directoryNames: WorldFunction<"folderNames"> = (path) => tryOrUndefined(() => readdirSync(path));

/** Returns the free space available to unprivileged users. */
export const freeKibibytes: WorldFunction<"freeKibibytes"> = (path) => {
  const disk = tryOrUndefined(() => statfsSync(path));
  return disk === undefined ? undefined : Math.floor((disk.bavail * disk.bsize) / 1024);
};

export const digest: WorldFunction<"digest"> = (name, of) => {
  if ("text" in of) return createHash(name).update(of.text).digest("hex");
  return tryOrUndefined(() => createHash(name).update(readBytes(of.file, "hashed")).digest("hex"));
};

function tryOrUndefined<T>(operation: () => T): T | undefined {
  try {
    return operation();
  } catch {
    return undefined;
  }
}
